package replica

import (
	"container/heap"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/quorate/quorate/broker/partition"
	"github.com/quorate/quorate/fsm/image"
)

// fetcher copies the records of partitions from one leader over one stream. It locks mu while it changes a log, and
// remove locks mu, too. So when remove returns, the fetcher does not change the logs of the removed partitions any
// more.
type fetcher struct {
	manager  *Manager
	endpoint endpoint
	wake     chan struct{}

	mu         sync.Mutex
	partitions map[image.PartitionID]*follow
	// unsent contains the partitions whose log position must be sent to the leader, in this order. Some of them may no
	// longer be fetched.
	unsent []*follow
	// forgotten contains the partitions that the next request must remove from the leader's session.
	forgotten []image.PartitionID
	// delayed contains the partitions that wait after an error or are throttled, ordered by the time of the next attempt.
	delayed delays
}

// follow is the state of one partition that a fetcher copies.
type follow struct {
	Assignment
	status Status
	// These fields are the follower's log position, which is sent to the leader: offset is the log end offset, logStart
	// is the log start offset, and lastEpoch is the leader epoch of the last record.
	offset, logStart int64
	lastEpoch        image.LeaderEpoch
	// leaderEnd is the leader's log end offset in its last response.
	leaderEnd int64
	// known is set if the leader's session contains the partition. sent is set if a request has contained the
	// partition's current log position. sentIn is the number of this request. Responses to earlier requests are
	// ignored.
	known, sent bool
	sentIn      int64
	// inUnsent is set if the partition is in the list unsent of its fetcher.
	inUnsent bool
	gone     bool
	// compacted is the progress of compaction in the last position that was sent.
	compacted int64
	// leaderSyncs is set if the leader's last response has demanded that all records are synced before they are reported.
	leaderSyncs bool
	// failure is the error of the last attempt, or nil after a success. failingSince is the time of the first failure
	// after the last success.
	failure      error
	failingSince time.Time
	// backoff is the last pause after an error, or 0 after a success. due is when the pause ends. place is the index in
	// the heap of delayed partitions, or -1.
	backoff time.Duration
	due     time.Time
	place   int
}

func newFetcher(m *Manager, e endpoint) *fetcher {
	return &fetcher{manager: m, endpoint: e, wake: make(chan struct{}, 1), partitions: make(map[image.PartitionID]*follow)}
}

// fetches reports whether the fetcher already copies the partition in the leader epoch of the assignment. It returns
// false if the fetch has failed permanently.
func (f *fetcher) fetches(a Assignment) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	p := f.partitions[a.Partition]
	return p != nil && p.LeaderEpoch == a.LeaderEpoch && p.status != StatusFailed
}

// add starts to fetch partitions. The caller must first stop all other fetches of these partitions.
func (f *fetcher) add(list []Assignment) {
	f.mu.Lock()
	for _, a := range list {
		p := &follow{Assignment: a, status: StatusFetching, leaderEnd: partition.UnknownOffset, place: -1}
		p.locate()
		f.partitions[a.Partition] = p
		f.resend(p)
	}
	f.mu.Unlock()
	f.notify()
}

// remove stops fetching partitions.
func (f *fetcher) remove(ids []image.PartitionID) {
	f.mu.Lock()
	for _, id := range ids {
		if p := f.partitions[id]; p != nil {
			f.leaveSession(p)
			if p.place >= 0 {
				heap.Remove(&f.delayed, p.place)
			}
			p.gone = true
			delete(f.partitions, id)
		}
	}
	f.mu.Unlock()
	f.notify()
}

// notify wakes the fetcher's goroutine, which then sends the next request if necessary.
func (f *fetcher) notify() {
	select {
	case f.wake <- struct{}{}:
	default:
	}
}

// locate reads the log position from the log.
func (p *follow) locate() {
	p.logStart, _, p.offset = p.Replica.Offsets()
	epoch, ok := p.Replica.LatestEpoch()
	if p.lastEpoch = epoch; !ok {
		p.lastEpoch = partition.NoLeaderEpoch
	}
}

// resend makes the next request contain the partition's log position.
func (f *fetcher) resend(p *follow) {
	p.sent = false
	if !p.inUnsent {
		p.inUnsent = true
		f.unsent = append(f.unsent, p)
	}
}

// leaveSession makes the next request remove the partition from the leader's session.
func (f *fetcher) leaveSession(p *follow) {
	if p.known {
		f.forgotten = append(f.forgotten, p.Partition)
	}
	p.known, p.sent = false, false
}

// delay pauses the fetch of a partition after an error. The pause doubles with each successive error.
func (f *fetcher) delay(p *follow, failure error) {
	f.note(p, failure)
	before := p.backoff
	p.backoff = min(max(2*p.backoff, f.manager.cfg.BackoffMin), f.manager.cfg.BackoffMax)
	if before < p.backoff && p.backoff == f.manager.cfg.BackoffMax {
		f.manager.logger.Warn("replica fetch fails repeatedly", "partition", p.Partition, "leader", p.Leader, "offset", p.offset, "error", failure)
	}
	f.pause(p, p.backoff)
}

// throttlePause is the time between two checks whether a throttled partition may be fetched again.
const throttlePause = 200 * time.Millisecond

// pause removes a partition from the leader's session for a time.
func (f *fetcher) pause(p *follow, d time.Duration) {
	f.leaveSession(p)
	p.status, p.due = StatusDelayed, f.manager.clock.Now().Add(d)
	heap.Push(&f.delayed, p)
}

// fail stops the fetch of a partition until [Manager.Add] is called for it again. what describes the failed operation.
func (f *fetcher) fail(p *follow, what string, err error) {
	f.leaveSession(p)
	p.status = StatusFailed
	if errors.Is(err, ErrOvertaken) {
		return
	}
	f.note(p, fmt.Errorf("%s: %w", what, err))
	f.manager.logger.Error("replica fetch failed; not retrying until the metadata changes", "partition", p.Partition, "leader", p.Leader,
		"leaderEpoch", p.LeaderEpoch, "doing", what, "error", err)
}

// resume continues to fetch the partitions whose pause has ended. It returns the time until the next pause ends, or 0
// if no partition is paused.
func (f *fetcher) resume() time.Duration {
	f.mu.Lock()
	defer f.mu.Unlock()
	now := f.manager.clock.Now()
	for len(f.delayed) > 0 {
		p := f.delayed[0]
		if wait := p.due.Sub(now); wait > 0 {
			return wait
		}
		heap.Pop(&f.delayed)
		if p.Replica.Throttle(0) {
			f.pause(p, throttlePause)
			continue
		}
		p.status = StatusFetching
		p.locate()
		f.resend(p)
	}
	return 0
}

// restart prepares the fetcher for a new stream. The leader's session is empty then, so the log positions of all
// partitions must be sent again.
func (f *fetcher) restart() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.forgotten, f.unsent = nil, nil
	for _, p := range f.partitions {
		p.known, p.sent, p.inUnsent = false, false, false
		if p.status == StatusFetching {
			f.resend(p)
		}
	}
	slices.SortFunc(f.unsent, func(a, b *follow) int { return a.Partition.Compare(b.Partition) })
}

func (f *fetcher) isIdle() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.partitions) == 0
}

func (f *fetcher) status(id image.PartitionID) Status {
	f.mu.Lock()
	defer f.mu.Unlock()
	if p := f.partitions[id]; p != nil {
		return p.status
	}
	return StatusNone
}

func (f *fetcher) count(c *Counts) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, p := range f.partitions {
		switch p.status {
		case StatusFetching:
			c.Fetching++
			c.LagMax = max(c.LagMax, p.leaderEnd-p.offset)
		case StatusDelayed:
			c.Delayed++
		case StatusFailed:
			c.Failed++
		}
	}
}

// delays is a heap of delayed partitions.
type delays []*follow

func (d delays) Len() int           { return len(d) }
func (d delays) Less(i, j int) bool { return d[i].due.Before(d[j].due) }
func (d delays) Swap(i, j int) {
	d[i], d[j] = d[j], d[i]
	d[i].place, d[j].place = i, j
}

func (d *delays) Push(x any) {
	p := x.(*follow)
	p.place = len(*d)
	*d = append(*d, p)
}

func (d *delays) Pop() any {
	last := len(*d) - 1
	p := (*d)[last]
	(*d)[last] = nil
	*d = (*d)[:last]
	p.place = -1
	return p
}
