package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/quorate/quorate/fsm/record"
	"github.com/quorate/quorate/internal/client"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/security"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
	"github.com/quorate/quorate/quorum"
	"github.com/quorate/quorate/quorum/quorumtest"
	"github.com/quorate/quorate/quorum/raftnode"
)

const (
	// commitRound is the time for which each side is measured in a round.
	commitRound = 1500 * time.Millisecond
	// roundTries is the maximum number of attempts for one round.
	roundTries = 4
	// ManyCallers is the number of callers in the benchmarks with many concurrent callers.
	ManyCallers = 256
)

// Quorums contains a quorum of Quorate controllers and, as the reference, a [Bare] quorum. Each of them has three
// members. All members run in this process, use loopback connections, and store their files on the same disk.
type Quorums struct {
	// Cluster is the quorum of Quorate controllers. One broker is registered.
	Cluster *quorumtest.Cluster
	// Request is the request that the benchmarks send to the controllers. It contains the id of the registered broker.
	// The controller writes one small record to the metadata log for each request.
	Request *controllerpb.AllocateProducerIdsRequest

	api     controllerpb.BrokerApiClient
	bareAPI controllerpb.BrokerApiClient
	quorum  *Bare
	bare    *raftnode.Node
	entry   []byte
}

// StartQuorums starts a quorum of Quorate controllers and a [Bare] quorum, and waits until each of them has a leader.
// The controllers format their log lines, as in a real process, but do not write them.
func StartQuorums(b *testing.B) *Quorums {
	b.Helper()
	q := new(Quorums)
	q.Cluster = quorumtest.Start(b, quorumtest.Options{
		RealNetwork: true, Logger: slog.New(slog.NewTextHandler(io.Discard, nil)),
		Configure: func(c *quorum.Config) { c.VerifyEvery = 0 }, // 0 selects the default, 1024
	})
	q.Cluster.Active(b)
	broker := q.Cluster.RegisterBroker(b, 1)
	q.Request = &controllerpb.AllocateProducerIdsRequest{BrokerId: broker.ID, BrokerEpoch: broker.Epoch}
	q.api = controllerpb.NewBrokerApiClient(q.Cluster.Client)
	bare, err := OpenBare(b.TempDir())
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() {
		if err := bare.Close(); err != nil {
			b.Error(err)
		}
	})
	q.quorum = bare
	q.await(b)
	q.serveBare(b)
	q.entry = q.entryOfOne(b)
	return q
}

// entryOfOne returns a Raft entry like the one that a controller writes for Request. Only numbers such as offsets
// differ.
func (q *Quorums) entryOfOne(b *testing.B) []byte {
	b.Helper()
	id := q.Request.BrokerId
	decision, err := record.EncodeDecision(&metadatapb.Decision{
		Cause: &metadatapb.Cause{Name: "AllocateProducerIds", BrokerId: &id, Principal: security.Anonymous},
		Records: []*metadatapb.Record{{Kind: &metadatapb.Record_ProducerIds{ProducerIds: &metadatapb.ProducerIds{
			BrokerId: id, BrokerEpoch: q.Request.BrokerEpoch, NextProducerId: 1_000_000,
		}}}},
	})
	if err != nil {
		b.Fatal(err)
	}
	header := record.EntryHeader{ClaimIndex: 3, Term: 2, Sequence: 10_000, BaseOffset: 10_000, Chain: 1 << 60, TimeMs: time.Now().UnixMilli()}
	entry, _ := record.EncodeEntry(header, [][]byte{decision})
	return entry
}

// Change sends Request to the active controller over gRPC, with the client that brokers use. It returns when the record
// is committed.
func (q *Quorums) Change() error {
	_, err := q.api.AllocateProducerIds(context.Background(), q.Request)
	return err
}

// Apply commits a Raft entry with the [Bare] quorum, without gRPC. The entry has the same size as the entry that a
// controller writes for Request.
func (q *Quorums) Apply() error { return q.commit(slices.Clone(q.entry)) }

// commit commits a Raft entry with the [Bare] quorum.
func (q *Quorums) commit(entry []byte) error {
	if out := q.bare.Apply(entry).Wait(); out.Fate != raftnode.FateApplied {
		return fmt.Errorf("bare raft: %v: %w", out.Fate, out.Err)
	}
	return nil
}

// applyBehindGRPC sends Request over gRPC to a bareServer, which calls Apply.
func (q *Quorums) applyBehindGRPC() error {
	_, err := q.bareAPI.AllocateProducerIds(context.Background(), q.Request)
	return err
}

// bareServer is a gRPC server that uses the [Bare] quorum. It has the same method as a controller.
type bareServer struct {
	controllerpb.UnimplementedBrokerApiServer
	q *Quorums
}

// AllocateProducerIds implements BrokerApi. It commits a Raft entry and returns a fixed response.
func (s *bareServer) AllocateProducerIds(context.Context, *controllerpb.AllocateProducerIdsRequest) (*controllerpb.AllocateProducerIdsResponse, error) {
	return &controllerpb.AllocateProducerIdsResponse{FirstProducerId: 1_000_000, Count: 1000}, s.q.Apply()
}

// serveBare starts a bareServer and its client. Both have the same gRPC settings as controllers and brokers.
func (q *Quorums) serveBare(b *testing.B) {
	b.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		b.Fatal(err)
	}
	server := grpc.NewServer(client.ServerOptions()...)
	controllerpb.RegisterBrokerApiServer(server, &bareServer{q: q})
	served := make(chan error, 1)
	go func() { served <- server.Serve(listener) }()
	conn, err := grpc.NewClient(client.Target(listener.Addr().String()), client.DialOptions(env.OS("").Network)...)
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() {
		_ = conn.Close()
		server.Stop()
		if err := <-served; err != nil {
			b.Error(err)
		}
	})
	q.bareAPI = controllerpb.NewBrokerApiClient(conn)
}

// Side is the result for one of the two quorums in a round.
type Side struct {
	// PerSecond is the number of completed calls per second. Median is the median duration of a call.
	PerSecond float64
	Median    time.Duration
	// CPU is the processor time of this process in microseconds, divided by the number of calls.
	CPU float64
	// Calls is the number of completed calls.
	Calls int
}

// Compare measures one round with this number of concurrent callers. It first measures the function that change
// returns, and then reference. If a quorum loses its leader, which happens on a busy machine, the round is repeated up
// to roundTries times. change is called for each attempt, because the function may depend on the leader.
func (q *Quorums) Compare(b *testing.B, callers int, change func() func() error, reference func() error) (ours, bare Side) {
	b.Helper()
	var failed error
	for range roundTries {
		q.await(b)
		if ours, failed = drive(callers, change()); failed != nil {
			continue
		}
		if bare, failed = drive(callers, reference); failed == nil {
			return ours, bare
		}
	}
	b.Fatalf("%d tries of a round failed, the last with: %v", roundTries, failed)
	return ours, bare
}

// await waits until both quorums have a leader.
func (q *Quorums) await(b *testing.B) {
	b.Helper()
	q.Cluster.Active(b)
	leader, err := q.quorum.Leader()
	if err != nil {
		b.Fatal(err)
	}
	q.bare = leader
}

// drive repeats call on several goroutines for the duration commitRound, without pauses. callers is the number of
// goroutines.
func drive(callers int, call func() error) (Side, error) {
	var (
		wg     sync.WaitGroup
		mu     sync.Mutex
		took   []float64
		failed error
		stop   atomic.Bool
		cpu    = cpuTime()
		began  = time.Now()
	)
	timer := time.AfterFunc(commitRound, func() { stop.Store(true) })
	defer timer.Stop()
	for range callers {
		wg.Go(func() {
			var own []float64
			var err error
			for last := time.Now(); !stop.Load() && err == nil; {
				err = call()
				now := time.Now()
				own = append(own, float64(now.Sub(last)))
				last = now
			}
			mu.Lock()
			defer mu.Unlock()
			took = append(took, own...)
			failed = errors.Join(failed, err)
		})
	}
	wg.Wait()
	return Side{
		PerSecond: float64(len(took)) / time.Since(began).Seconds(), Median: time.Duration(Median(took)),
		CPU: (cpuTime() - cpu) / float64(len(took)), Calls: len(took),
	}, failed
}
