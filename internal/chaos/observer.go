package chaos

import (
	"bytes"
	"context"
	"fmt"
	"sync"
	"time"

	"google.golang.org/grpc"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/fsm/record"
	"github.com/quorate/quorate/fsm/snapshot"
	"github.com/quorate/quorate/internal/chaos/invariant"
	"github.com/quorate/quorate/internal/client"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/security/certs"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// streamSilence is the time without a message after which the observer closes its metadata stream. Brokers do the same.
const streamSilence = time.Second

// derivedEvery is the number of records after which the observer also checks [invariant.Derived].
const derivedEvery = 32

// ObserverID is the broker id that an observer uses. An observer never registers as a broker.
const ObserverID = 1 << 20

// Observer receives the metadata log like a broker. It checks the conditions of package invariant after each record, and
// records the changes of leaders, ISRs and brokers.
type Observer struct {
	access Access
	cancel context.CancelFunc
	done   sync.WaitGroup

	mu       sync.Mutex
	image    *image.Image
	leaders  map[leadership]image.BrokerID
	changes  []Change
	records  int
	switches int
	epoch    uint64 // newest controller epoch
	broken   violations
}

// leadership identifies one leader epoch of a partition.
type leadership struct {
	partition image.PartitionID
	epoch     image.LeaderEpoch
}

// Observe starts an observer.
func Observe(a Access) *Observer {
	ctx, cancel := context.WithCancel(context.Background())
	o := &Observer{access: a, cancel: cancel, image: image.Empty(), leaders: map[leadership]image.BrokerID{}}
	o.done.Go(func() { o.run(ctx) })
	return o
}

// Stop stops the observer.
func (o *Observer) Stop() {
	o.cancel()
	o.done.Wait()
}

// Err returns an error if a record has violated a condition.
func (o *Observer) Err() error {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.broken.err("violations in the metadata log")
}

// CatchUp waits until the observer has checked all records that are committed now.
func (o *Observer) CatchUp(ctx context.Context) error {
	c, err := o.access.controllers()
	if err != nil {
		return err
	}
	defer c.Close()
	listed, err := controllerpb.NewReaderApiClient(c).ListBrokers(ctx, &controllerpb.ListBrokersRequest{})
	if err != nil {
		return err
	}
	return poll(ctx, func(context.Context) error {
		o.mu.Lock()
		defer o.mu.Unlock()
		if at := int64(o.image.Offset()); at < listed.GetMetadataOffset() {
			return fmt.Errorf("the observer is at metadata offset %d of %d", at, listed.GetMetadataOffset())
		}
		return nil
	})
}

// Image returns the newest metadata that the observer has received.
func (o *Observer) Image() *image.Image {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.image
}

// String returns a summary of what the observer has received.
func (o *Observer) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return fmt.Sprintf("%d records up to offset %d, %d leaderships, %d changes of controller",
		o.records, o.image.Offset(), len(o.leaders), o.switches)
}

func (o *Observer) run(ctx context.Context) {
	for n := 0; ctx.Err() == nil; n++ {
		o.follow(ctx, o.access.Controllers[n%len(o.access.Controllers)])
		o.mu.Lock()
		o.switches++
		o.mu.Unlock()
		env.Sleep(ctx, retryPause)
	}
}

// follow receives the metadata stream of one controller until the stream ends or sends nothing for streamSilence.
func (o *Observer) follow(ctx context.Context, address string) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	conn, err := grpc.NewClient(client.Target(address), client.DialOptions(o.access.ObserverTLS.Network(o.access.Network, certs.AnyController))...)
	if err != nil {
		return
	}
	defer conn.Close()
	o.mu.Lock()
	at := o.image
	o.mu.Unlock()
	silence := time.AfterFunc(streamSilence, cancel)
	defer silence.Stop()
	stream, err := controllerpb.NewMetadataStreamClient(conn).Follow(ctx, &controllerpb.FollowRequest{
		ClusterId: o.access.ClusterID, BrokerId: ObserverID, MetadataOffset: int64(at.Offset()), Chain: uint64(at.Chain()),
	})
	if err != nil {
		return
	}
	var snap bytes.Buffer
	for {
		frame, err := stream.Recv()
		if err != nil {
			return
		}
		silence.Reset(streamSilence)
		switch f := frame.GetFrame().(type) {
		case *controllerpb.FollowFrame_Snapshot:
			snap.Write(f.Snapshot.GetData())
			if f.Snapshot.GetLast() {
				o.onSnapshot(&snap)
				snap.Reset()
			}
		case *controllerpb.FollowFrame_Entry:
			if !o.onEntry(address, f.Entry) {
				return
			}
		case *controllerpb.FollowFrame_Position:
			o.onPosition(address, f.Position)
		}
	}
}

func (o *Observer) onSnapshot(data *bytes.Buffer) {
	_, im, err := snapshot.Read(data)
	o.mu.Lock()
	defer o.mu.Unlock()
	if err != nil {
		o.broken.add("snapshot: %v", err)
		return
	}
	if im.Offset() < o.image.Offset() {
		return // this controller is behind another one
	}
	if err := invariant.EpochsMonotonic(o.image, im); err != nil {
		o.broken.add("snapshot at %d: %v", im.Offset(), err)
	}
	o.image = im
}

// onEntry applies the records of an entry one after another, and checks the conditions after each record. It returns
// false if the stream must end because of an error.
func (o *Observer) onEntry(address string, e *controllerpb.EntryFrame) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	base := image.MetadataOffset(e.GetBaseOffset())
	if base <= o.image.Offset() {
		return true // another controller has already sent this entry
	}
	if base != o.image.Offset()+1 {
		o.broken.add("%s: entry at %d does not continue from %d", address, base, o.image.Offset())
		return false
	}
	entry, err := record.DecodeEntry(e.GetEntry())
	if err != nil {
		o.broken.add("%s: entry at %d: %v", address, base, err)
		return false
	}
	if image.Chain(entry.GetChain()) != o.image.Chain() {
		o.broken.add("%s: at offset %d the chain is %s, the stream's %016x", address, o.image.Offset(), o.image.Chain(), entry.GetChain())
		return false
	}
	for _, d := range entry.GetDecisions() {
		for _, r := range d.GetRecords() {
			delta := o.image.Fork()
			offset := o.image.Offset() + 1
			if err := delta.Replay(offset, r); err != nil {
				o.broken.add("record %d %s: %v", offset, record.String(r), err)
				return false
			}
			next := delta.Seal(offset, o.image.Chain())
			o.records++
			o.check(next, offset, r)
			o.changes = append(o.changes, changes(o.image, next, time.UnixMilli(entry.GetTimeMs()))...)
			for _, id := range delta.Partitions() {
				o.noteLeader(next, id)
			}
			o.image = next
		}
	}
	o.image = o.image.Fork().Seal(o.image.Offset(), image.Chain(e.GetChain()))
	return true
}

func (o *Observer) check(next *image.Image, offset image.MetadataOffset, r *metadatapb.Record) {
	if err := invariant.Step(o.image, next); err != nil {
		o.broken.add("record %d %s: %v", offset, record.String(r), err)
	}
	holds := invariant.Quick
	if o.records%derivedEvery == 0 {
		holds = invariant.Image
	}
	if err := holds(next); err != nil {
		o.broken.add("after record %d %s: %v", offset, record.String(r), err)
	}
}

// noteLeader checks that a leader epoch of a partition never has two leaders.
func (o *Observer) noteLeader(im *image.Image, id image.PartitionID) {
	p, ok := im.Partition(id)
	if !ok {
		return
	}
	key := leadership{partition: id, epoch: p.LeaderEpoch}
	if was, known := o.leaders[key]; known && was != p.Leader {
		o.broken.add("%s leader epoch %d had leader %d, now %d", id, p.LeaderEpoch, was, p.Leader)
	}
	o.leaders[key] = p.Leader
}

func (o *Observer) onPosition(address string, p *controllerpb.StreamPosition) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if now := p.GetActiveController(); now.GetControllerEpoch() > o.epoch {
		if o.epoch != 0 {
			o.changes = append(o.changes, Change{At: time.Now(), What: fmt.Sprintf("controller %d is active", now.GetNodeId())})
		}
		o.epoch = now.GetControllerEpoch()
	}
	if p.GetMetadataOffset() == int64(o.image.Offset()) && p.GetChain() != uint64(o.image.Chain()) {
		o.broken.add("%s: at offset %d the chain is %016x, ours %s", address, p.GetMetadataOffset(), p.GetChain(), o.image.Chain())
	}
}
