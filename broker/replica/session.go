package replica

import (
	"sync"
	"time"

	"github.com/quorate/quorate/broker/partition"
	"github.com/quorate/quorate/fsm/image"
	brokerpb "github.com/quorate/quorate/proto/broker/v1"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// session is the leader's state of one fetch stream. Only the goroutine that handles the stream uses its fields, except
// for the queue, which mu protects.
type session struct {
	// replica and epoch are the follower's broker id and broker epoch, from the first request.
	replica    image.BrokerID
	epoch      image.BrokerEpoch
	partitions map[image.PartitionID]*followed
	// order contains the partitions in the order in which they were added. Some of them may have been removed.
	order []*followed
	swept time.Time
	// stop is closed when the same follower opens a newer stream, or when the server closes.
	stop chan struct{}
	// wake receives a value when a partition was added to the queue.
	wake chan struct{}

	mu sync.Mutex
	// head and tail are the ends of the queue of partitions to read. head is read next.
	head, tail *followed
}

// followed is one partition in a session.
type followed struct {
	id       image.PartitionID
	position *brokerpb.FetchPartition
	// confirmedAt is the time of the last request that counts as a fetch of this partition. unrecorded is true if the
	// [Source] has not received this time yet. The next read of the partition then passes the time to the Source.
	confirmedAt time.Time
	unrecorded  bool
	// awaiting is set after the follower was sent records or an error. The leader then does not read the partition
	// until the follower has sent its new log position.
	awaiting bool
	// highWatermark and logStartOffset are the offsets that were last sent to the follower. They are sent again if one
	// of them has changed. They are also sent if sent is false: no result was sent yet, or the last one was an error or
	// a divergence.
	sent                          bool
	highWatermark, logStartOffset int64
	// removable is the FetchResult.RemovableOffset that was last sent. It is sent again like the other offsets.
	removable int64
	// entry is the part of the current response for this partition, or nil.
	entry *brokerpb.FetchedPartition
	gone  bool

	// The following fields belong to the queue and are protected by session.mu.
	queued bool
	next   *followed
}

func newSession(replica image.BrokerID, epoch image.BrokerEpoch) *session {
	return &session{
		replica: replica, epoch: epoch, partitions: make(map[image.PartitionID]*followed),
		stop: make(chan struct{}), wake: make(chan struct{}, 1),
	}
}

// push adds a partition to the end of the queue, unless the queue already contains it. Then it wakes the goroutine that
// handles the stream.
func (s *session) push(p *followed) {
	s.mu.Lock()
	if !p.queued {
		p.queued, p.next = true, nil
		if s.tail == nil {
			s.head = p
		} else {
			s.tail.next = p
		}
		s.tail = p
	}
	s.mu.Unlock()
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// putBack adds a partition to the front of the queue, so that it is read first for the next response.
func (s *session) putBack(p *followed) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if p.queued {
		return // another goroutine has added it at the end
	}
	p.queued, p.next = true, s.head
	s.head = p
	if s.tail == nil {
		s.tail = p
	}
}

// pop removes and returns the first partition of the queue, or nil.
func (s *session) pop() *followed {
	s.mu.Lock()
	defer s.mu.Unlock()
	p := s.head
	if p == nil {
		return nil
	}
	if s.head = p.next; s.head == nil {
		s.tail = nil
	}
	p.queued, p.next = false, nil
	return p
}

// sweep counts the current request as a fetch of every idle partition, although the request does not contain these
// partitions. A follower sends its log position after each change of its log. So the last position that it has sent for
// an idle partition is still correct.
//
// A partition is idle if it is not in the queue and its field awaiting is false.
func (s *session) sweep(now time.Time) {
	s.swept = now
	kept := s.order[:0]
	for _, p := range s.order {
		if p.gone {
			continue
		}
		kept = append(kept, p)
		if !p.awaiting && !s.isQueued(p) {
			p.confirmedAt, p.unrecorded = now, true
			s.push(p)
		}
	}
	clear(s.order[len(kept):])
	s.order = kept
}

func (s *session) isQueued(p *followed) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return p.queued
}

// readRequest returns the request for [Source.ReadForReplica] that reads one partition of the session.
func (s *session) readRequest(p *followed, bytesMax int, oneBatch bool) FetchRequest {
	r := FetchRequest{
		Replica: s.replica, BrokerEpoch: s.epoch, LeaderEpoch: image.LeaderEpoch(p.position.GetCurrentLeaderEpoch()),
		FetchOffset: p.position.GetFetchOffset(), LogStartOffset: p.position.GetLogStartOffset(),
		LastFetchedEpoch: partition.NoLeaderEpoch, BytesMax: bytesMax, OneBatch: oneBatch,
		Counts: p.unrecorded, At: p.confirmedAt, CompactedOffset: p.position.GetCompactedOffset(),
	}
	if p.position.LastFetchedEpoch != nil {
		r.LastFetchedEpoch = image.LeaderEpoch(p.position.GetLastFetchedEpoch())
	}
	return r
}

// refusal returns a response that refuses a whole request.
func refusal(code controllerpb.ErrorCode, format string, args ...any) *brokerpb.ReplicaFetchResponse {
	return &brokerpb.ReplicaFetchResponse{Error: controllerpb.NewError(code, format, args...)}
}
