package chaos

import (
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	// groupSession is the session timeout of the members of consumer groups.
	groupSession = 6 * time.Second
	// commitWait limits the time to commit offsets. It is shorter than the time after which a group continues without a
	// member.
	commitWait = 10 * time.Second
	// pollMax is the maximum number of records that a member reads before it commits their offsets.
	pollMax = 200
)

// Consumers are the members of a consumer group. They read a topic and commit offsets, without transactions. They check
// these rules:
//   - No record is skipped, also if partitions move to other members.
//   - A record that was read is never replaced.
//   - Committed offsets never decrease.
//
// Only producers without transactions may write to the topic, because the offsets must have no gaps.
type Consumers struct {
	access       Access
	topic, group string
	cancel       context.CancelFunc
	done         sync.WaitGroup
	seed         maphash.Seed
	commits      commits

	mu         sync.Mutex
	partitions map[int32]*consumed
	broken     violations
	last       error // last error of a member, for the text of a failure
}

// consumed is what all members together have read and committed of a partition.
type consumed struct {
	hashes    []uint64 // of the values, by offset
	committed int64
}

// StartConsumers starts the members of a consumer group.
func StartConsumers(a Access, topic, group string, members int) *Consumers {
	ctx, cancel := context.WithCancel(context.Background())
	c := &Consumers{access: a, topic: topic, group: group, cancel: cancel, seed: maphash.MakeSeed(), partitions: map[int32]*consumed{}}
	for range members {
		c.done.Go(func() {
			if err := c.member(ctx); err != nil {
				c.mu.Lock()
				defer c.mu.Unlock()
				c.broken.add("a member ended: %w", err)
			}
		})
	}
	return c
}

// member reads records until ctx ends.
func (c *Consumers) member(ctx context.Context) error {
	m := &member{group: c, committed: map[int32]int64{}, next: map[int32]int64{}}
	client, err := c.access.Client(
		kgo.ConsumerGroup(c.group),
		kgo.ConsumeTopics(c.topic),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.SessionTimeout(groupSession),
		kgo.DisableAutoCommit(),
		kgo.BlockRebalanceOnPoll(),
		kgo.OnPartitionsAssigned(m.assigned),
		kgo.AdjustFetchOffsetsFn(m.start),
	)
	if err != nil {
		return err
	}
	defer client.CloseAllowingRebalance()
	for c.access.pace(ctx) {
		fetches := client.PollRecords(ctx, pollMax)
		if c.read(m, fetches) > 0 {
			c.commit(client, fetches)
		}
		client.AllowRebalance()
	}
	return nil
}

// member is the state of one member. The mutex of the group protects it.
type member struct {
	group *Consumers
	// committed contains the offsets that were committed before the member has requested them.
	committed map[int32]int64
	next      map[int32]int64 // offset of the next record of each partition
}

// assigned is called before the member requests the committed offsets of new partitions.
func (m *member) assigned(_ context.Context, _ *kgo.Client, added map[string][]int32) {
	m.group.mu.Lock()
	defer m.group.mu.Unlock()
	for _, p := range added[m.group.topic] {
		m.committed[p] = m.group.partition(p).committed
	}
}

// start is called with the committed offsets at which the member begins to read.
func (m *member) start(_ context.Context, offsets map[string]map[int32]kgo.Offset) (map[string]map[int32]kgo.Offset, error) {
	m.group.mu.Lock()
	defer m.group.mu.Unlock()
	for p, o := range offsets[m.group.topic] {
		at := max(o.EpochOffset().Offset, 0) // a negative offset means that there is no committed one
		m.next[p] = at
		if at < m.committed[p] {
			m.group.broken.add("%s-%d: the committed offset decreased from %d to %d", m.group.topic, p, m.committed[p], at)
		}
	}
	return offsets, nil
}

func (c *Consumers) partition(p int32) *consumed {
	if c.partitions[p] == nil {
		c.partitions[p] = &consumed{}
	}
	return c.partitions[p]
}

// read checks the records that a member has read, and returns their number.
func (c *Consumers) read(m *member, fetches kgo.Fetches) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	fetches.EachError(func(_ string, p int32, err error) {
		var lost *kgo.ErrDataLoss
		if errors.As(err, &lost) {
			c.broken.add("%s-%d: %w", c.topic, p, err)
		}
		c.last = err
	})
	fetches.EachRecord(func(r *kgo.Record) {
		if r.Offset != m.next[r.Partition] {
			c.broken.add("%s-%d: a member read offset %d, expected %d", c.topic, r.Partition, r.Offset, m.next[r.Partition])
		}
		m.next[r.Partition] = r.Offset + 1
		p, hash := c.partition(r.Partition), maphash.Bytes(c.seed, r.Value)
		switch n := int64(len(p.hashes)); {
		case r.Offset > n:
			c.broken.add("%s-%d: the group skipped the offsets %d to %d", c.topic, r.Partition, n, r.Offset-1)
			p.hashes = append(p.hashes, make([]uint64, r.Offset-n)...)
			fallthrough
		case r.Offset == n:
			p.hashes = append(p.hashes, hash)
		case p.hashes[r.Offset] != hash:
			c.broken.add("%s-%d: offset %d now has %.40q, the group has read another record there", c.topic, r.Partition, r.Offset, r.Value)
		}
	})
	return fetches.NumRecords()
}

// commit commits the offsets of the records. It may fail during a fault. The group then reads these records again.
func (c *Consumers) commit(client *kgo.Client, fetches kgo.Fetches) {
	ctx, cancel := context.WithTimeout(context.Background(), commitWait)
	defer cancel()
	err := client.CommitUncommittedOffsets(ctx)
	c.mu.Lock()
	defer c.mu.Unlock()
	if err != nil {
		c.last = err
		return
	}
	c.commits.add(fetches)
	fetches.EachPartition(func(f kgo.FetchTopicPartition) {
		if n := len(f.Records); n > 0 {
			p := c.partition(f.Partition)
			p.committed = max(p.committed, f.Records[n-1].Offset+1)
		}
	})
}

// CheckOffsets checks that the coordinator has all offsets whose commit it has acknowledged. The cluster must have no
// fault, because a coordinator that is cut off may return old offsets.
func (c *Consumers) CheckOffsets(ctx context.Context) error {
	a, release, err := c.access.Share()
	if err != nil {
		return err
	}
	defer release()
	acknowledged := map[int32]int64{}
	c.mu.Lock()
	for number, p := range c.partitions {
		acknowledged[number] = p.committed
	}
	c.mu.Unlock()
	var stored kadm.OffsetResponses
	err = poll(ctx, func(ctx context.Context) (err error) {
		stored, err = kadm.NewClient(a.shared.kafka).FetchOffsets(ctx, c.group)
		return errors.Join(err, stored.Error())
	})
	for p, want := range acknowledged {
		if o, _ := stored.Lookup(c.topic, p); err == nil && max(o.At, 0) < want {
			err = fmt.Errorf("%s-%d: the committed offset decreased from %d to %d", c.topic, p, want, o.At)
		}
	}
	return err
}

// Stop stops the members.
func (c *Consumers) Stop() {
	c.cancel()
	c.done.Wait()
}

// Err returns an error if a rule was broken.
func (c *Consumers) Err() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.broken.err("violations in the consumer group " + c.group)
}

// Finish waits until the group has read all records and committed their offsets. It then stops the members, and checks
// that they have read each acknowledged record. No producer may write to the topic during the call.
func (c *Consumers) Finish(ctx context.Context, acks []Ack) error {
	defer c.Stop()
	client, err := c.access.Client()
	if err != nil {
		return err
	}
	defer client.Close()
	ends, err := c.access.EndOffsets(ctx, c.topic)
	if err != nil {
		return err
	}
	err = poll(ctx, func(ctx context.Context) error {
		committed, err := kadm.NewClient(client).FetchOffsets(ctx, c.group)
		if err != nil {
			return err
		}
		for p, end := range ends {
			if o, ok := committed.Lookup(c.topic, p); end > 0 && (!ok || o.At != end) {
				return fmt.Errorf("%s-%d: the committed offset is %d, the end is %d", c.topic, p, o.At, end)
			}
		}
		return nil
	})
	c.mu.Lock()
	defer c.mu.Unlock()
	if err != nil {
		return errors.Join(fmt.Errorf("the consumer group %s has not read all records: %w; last error of a member: %w", c.group, err, c.last), c.broken.err("violations"))
	}
	for _, a := range acks {
		if p := c.partition(a.Partition); a.Offset >= int64(len(p.hashes)) || p.hashes[a.Offset] != maphash.String(c.seed, a.Value) {
			c.broken.add("%s-%d: the group has not read %.40q at offset %d", c.topic, a.Partition, a.Value, a.Offset)
		}
	}
	return c.broken.err("violations in the consumer group " + c.group)
}
