package chaos

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// GroupPauseMax is the longest time after the last fault for which a consumer group should commit no offset of a
// partition: the session timeout of its members, and 5 seconds to rebalance.
const GroupPauseMax = groupSession + 5*time.Second

// commits records when a group has committed offsets. The zero value is ready for use by any goroutine.
type commits struct {
	mu    sync.Mutex
	times map[int32][]time.Time // by partition, in order
}

// add records that the offsets of these records were committed now.
func (c *commits) add(fetches kgo.Fetches) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.times == nil {
		c.times = map[int32][]time.Time{}
	}
	fetches.EachPartition(func(f kgo.FetchTopicPartition) {
		if len(f.Records) > 0 {
			c.times[f.Partition] = append(c.times[f.Partition], time.Now())
		}
	})
}

// longestPause waits until each partition has a commit after the time until. It returns the longest time after from
// without a commit in one partition, and forgets all commits.
func (c *commits) longestPause(ctx context.Context, partitions int32, from, until time.Time) (longest time.Duration, err error) {
	err = poll(ctx, func(context.Context) error {
		c.mu.Lock()
		defer c.mu.Unlock()
		for p := range partitions {
			last := from
			for _, at := range c.times[p] {
				if at.After(last) {
					longest, last = max(longest, at.Sub(last)), at
				}
			}
			if !last.After(until) {
				return fmt.Errorf("no offset of partition %d was committed for %v", p, time.Since(last).Round(time.Second))
			}
		}
		clear(c.times)
		return nil
	})
	return longest, err
}
