package metadata

import (
	"context"
	"iter"
	"sync"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/fsm/record"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
	"github.com/quorate/quorate/quorum/client"
)

// causesMax limits the causes that are collected from several entries for one update.
const causesMax = 1024

// Update is a step from one metadata image to a newer one.
type Update struct {
	// Old is New of the previous update, or the empty image. Images never change, so the caller may keep them. Each byte
	// of their secrets is 0.
	Old, New *image.Image
	// Causes contains the request or event of each decision between the images, in order. It is nil if not all are
	// known: in the first update, after a snapshot, and if the caller is more than 1,024 decisions behind.
	Causes []*metadatapb.Cause
}

// Changes contains the differences between the images of an update.
type Changes struct {
	image.Changes
	// Partitions contains the partitions that were created, changed or deleted, ordered by topic id and number.
	Partitions []PartitionChange
}

// PartitionChange contains the ID of a partition, and its states Old and New. Old is nil for a new partition, and New is
// nil for a deleted one.
type PartitionChange struct {
	image.PartitionDiff
	// Topic is the name of the partition's topic.
	Topic string
}

// Leader returns the new leader, or [image.NoBroker]. changed reports whether the partition is new or deleted, or has a
// new leader epoch.
func (p PartitionChange) Leader() (leader image.BrokerID, changed bool) {
	if p.New == nil {
		return image.NoBroker, true
	}
	return p.New.Leader, p.Old == nil || p.Old.LeaderEpoch != p.New.LeaderEpoch || p.Old.Leader != p.New.Leader
}

// Changes compares the images. Its time depends on the size of the change, or on the size of the images after a snapshot.
func (u Update) Changes() Changes {
	if u.Old == nil || u.New == nil { // the update of an error
		return Changes{}
	}
	c := Changes{Changes: *image.Diff(u.Old, u.New)}
	for _, d := range c.Changes.Partitions {
		t, ok := u.New.TopicByID(d.ID.Topic)
		if !ok {
			t, _ = u.Old.TopicByID(d.ID.Topic)
		}
		c.Partitions = append(c.Partitions, PartitionChange{d, t.Name()})
	}
	return c
}

// Watch follows the metadata as an observer, which is not registered and receives no secrets. In a secure cluster it needs
// the rights DESCRIBE and DESCRIBE_CONFIGS on the cluster.
//
// The first update leads from the empty image to the current one. Nothing is queued: a slow caller receives fewer, larger
// updates. Offsets increase, except after an offline recovery of the quorum, which raises the lineage.
//
// The watch changes controllers by itself, and waits while none is available. Its last element is an error:
//   - the cause of ctx, or [client.ErrClosed].
//   - a [*client.Refusal], if no controller serves the watch and most of them refuse it: a right is missing, the limit of
//     watchers is reached, or they belong to another cluster. In the last case the error is also [ErrForeignCluster].
//   - the reason why a record cannot be read or applied.
func Watch(ctx context.Context, c *client.Client) iter.Seq2[Update, error] {
	return func(yield func(Update, error) bool) {
		ctx, end := context.WithCancelCause(ctx)
		next := &nextUpdate{ready: make(chan struct{}, 1)}
		o := newObserver(c, next, end)
		var following sync.WaitGroup
		defer following.Wait()
		defer end(nil)
		following.Go(func() { end(o.follower.Run(ctx, image.NoPosition)) })
		for old := image.Empty(); ctx.Err() == nil; {
			select {
			case <-next.ready:
				if u := next.take(old); u.New != old {
					if old = u.New; !yield(u, nil) {
						return
					}
				}
			case <-ctx.Done():
			}
		}
		following.Wait()
		yield(Update{}, o.explain(context.Cause(ctx)))
	}
}

// nextUpdate collects what the follower has received since the caller took the previous update.
type nextUpdate struct {
	ready chan struct{} // has an element if im may be new

	mu     sync.Mutex
	im     *image.Image
	causes []*metadatapb.Cause
	// hasAllCauses is set if causes covers everything since the previous update.
	hasAllCauses bool
}

// put stores a newer image. entry has led to it, or is nil.
func (n *nextUpdate) put(im *image.Image, entry *controllerpb.EntryFrame) {
	var decisions []*metadatapb.Decision
	if entry != nil {
		e, _ := record.DecodeEntry(entry.GetEntry()) // it was just replayed
		decisions = e.GetDecisions()
	}
	n.mu.Lock()
	n.im = im
	if n.hasAllCauses = n.hasAllCauses && len(decisions) > 0 && len(n.causes) < causesMax; !n.hasAllCauses {
		n.causes, decisions = nil, nil
	}
	for _, d := range decisions {
		if len(d.GetRecords()) > 0 {
			n.causes = append(n.causes, d.GetCause())
		}
	}
	n.mu.Unlock()
	select {
	case n.ready <- struct{}{}:
	default:
	}
}

func (n *nextUpdate) take(old *image.Image) Update {
	n.mu.Lock()
	defer n.mu.Unlock()
	u := Update{Old: old, New: n.im, Causes: n.causes}
	n.causes, n.hasAllCauses = nil, true
	return u
}
