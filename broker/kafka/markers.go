package kafka

import (
	"context"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/quorate/quorate/broker/log"
	"github.com/quorate/quorate/broker/partition"
	"github.com/quorate/quorate/fsm/image"
)

// WriteMarker ends a producer's transaction in a partition that this broker leads. It calls reply at most once, with nil
// when the marker is replicated. It does not block. After ctx has ended, reply may never be called. ctx must have a
// deadline.
//
// The coordinator of the groups writes the markers in __consumer_offsets, because the committed offsets become valid with
// them.
func (s *Server) WriteMarker(ctx context.Context, id image.PartitionID, m log.Marker, reply func(error)) {
	topic, ok := s.backend.Metadata.Image().TopicByID(id.Topic)
	if !ok {
		reply(kerr.UnknownTopicOrPartition)
		return
	}
	if topic.Name() == image.ConsumerOffsetsTopic {
		s.offsetCommits.end(m.ProducerID, func() { s.backend.Groups.WriteMarker(id.Partition, m, reply) })
		return
	}
	p, err := s.backend.Partitions.Lookup(id)
	if err != nil {
		reply(err)
		return
	}
	res, err := p.AppendMarker(m, partition.NoLeaderEpoch)
	if err != nil {
		reply(err)
		return
	}
	check := func(image.PartitionID) bool {
		replicated, err := p.IsReplicated(res.LastOffset+1, res.LeaderEpoch)
		if replicated || err != nil {
			reply(err)
		}
		return replicated || err != nil
	}
	if check(id) {
		return
	}
	deadline, _ := ctx.Deadline()
	s.purgatory.add(&waiter{keys: []image.PartitionID{id}, deadline: deadline, ctx: ctx, check: check, expire: func() { reply(kerr.RequestTimedOut) }})
}

// writeTxnMarkers writes markers for an operator who ends a hanging transaction with Kafka's tools. The errors are those
// of WriteMarker.
func (s *Server) writeTxnMarkers(r *request) {
	req := r.body.(*kmsg.WriteTxnMarkersRequest)
	resp := response[*kmsg.WriteTxnMarkersResponse](r)
	s.forward(r, transactionWaitMillis, func(ctx context.Context) {
		for _, m := range req.Markers {
			out := kmsg.NewWriteTxnMarkersResponseMarker()
			out.ProducerID = m.ProducerID
			marker := log.Marker{
				ProducerID: m.ProducerID, ProducerEpoch: m.ProducerEpoch, CoordinatorEpoch: m.CoordinatorEpoch, Commit: m.Committed,
				TransactionVersion: int16(m.TransactionVersion),
			}
			for _, t := range m.Topics {
				topic := kmsg.NewWriteTxnMarkersResponseMarkerTopic()
				topic.Topic = t.Topic
				for _, index := range t.Partitions {
					p := kmsg.NewWriteTxnMarkersResponseMarkerTopicPartition()
					p.Partition, p.ErrorCode = index, codeOf(s.writeMarkerByName(ctx, t.Topic, index, marker))
					topic.Partitions = append(topic.Partitions, p)
				}
				out.Topics = append(out.Topics, topic)
			}
			resp.Markers = append(resp.Markers, out)
		}
		r.reply(resp)
	})
}

// writeMarkerByName writes a marker and waits until it is replicated.
//
// The coordinator epoch comes from an operator. The marker must not raise the epoch that the partition remembers for the
// producer: this would fence the real coordinator, and the next transaction of the producer would never end.
func (s *Server) writeMarkerByName(ctx context.Context, name string, index int32, m log.Marker) error {
	topic, ok := s.backend.Metadata.Image().DefaultPool().TopicByName(name)
	if !ok {
		return kerr.UnknownTopicOrPartition
	}
	p, err := s.findPartition(topic, index)
	if err != nil {
		return err
	}
	producers, err := p.Producers()
	if err != nil {
		return err
	}
	known := int32(0)
	for _, producer := range producers {
		if producer.ID == m.ProducerID {
			known = max(known, producer.CoordinatorEpoch)
		}
	}
	m.CoordinatorEpoch = min(m.CoordinatorEpoch, known)
	result := make(chan error, 1)
	s.WriteMarker(ctx, image.PartitionID{Topic: topic.ID(), Partition: index}, m, func(err error) { result <- err })
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		return kerr.RequestTimedOut
	}
}

// offsetCommits prevents commits of offsets in a transaction after the marker that has ended it. Such offsets would stay
// pending, because no further marker follows.
//
// Before a commit, the broker asks the transaction coordinator whether the transaction is open. If a marker is written
// before the response arrives, the response is outdated.
type offsetCommits struct {
	mu    sync.Mutex
	asked map[int64]*offsetCommit // by producer id
}

type offsetCommit struct{ ended bool }

// begin must be called before the transaction coordinator is asked.
func (o *offsetCommits) begin(producer int64) *offsetCommit {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.asked == nil {
		o.asked = map[int64]*offsetCommit{}
	}
	c := &offsetCommit{}
	if old := o.asked[producer]; old != nil {
		old.ended = true // the earlier request is repeated
	}
	o.asked[producer] = c
	return c
}

// commit calls enqueue, which passes the offsets to the coordinator of the group, unless a marker was written since
// begin. It returns false in that case.
func (o *offsetCommits) commit(producer int64, c *offsetCommit, enqueue func()) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if c.ended {
		return false
	}
	delete(o.asked, producer)
	enqueue()
	return true
}

// end calls enqueue, which passes a marker to the coordinator of the group.
func (o *offsetCommits) end(producer int64, enqueue func()) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if c := o.asked[producer]; c != nil {
		c.ended = true
		delete(o.asked, producer)
	}
	enqueue()
}
