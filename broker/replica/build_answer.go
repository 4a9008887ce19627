package replica

import (
	brokerpb "github.com/quorate/quorate/proto/broker/v1"
)

// answer is a response to a fetch request while it is being built.
type answer struct {
	entries []*brokerpb.FetchedPartition
	touched []*followed // partitions of entries, at the same positions
	// bytes is the size of the records. urgent is set if the response must be sent without delay.
	bytes  int
	urgent bool
	full   bool
}

// collect reads the partitions in the session's queue and adds new records and offsets to the response. It stops when
// the queue is empty or the response is full. A partition whose records did not fit is the first one in the next
// response.
func (s *Server) collect(session *session, a *answer, bytesMax int) {
	for !a.full {
		p := session.pop()
		if p == nil {
			return
		}
		if p.gone || p.awaiting {
			continue
		}
		if len(a.entries) >= s.cfg.EntriesMax && p.entry == nil || a.bytes >= bytesMax {
			session.putBack(p)
			a.full = true
			return
		}
		limit := min(int(p.position.GetMaxBytes()), bytesMax-a.bytes)
		r := s.source.ReadForReplica(p.id, session.readRequest(p, limit, a.bytes == 0))
		r.refuseOversized(p.position.GetFetchOffset())
		p.unrecorded = false
		if !r.isUrgent() && !r.Throttled && r.LogEndOffset > p.position.GetFetchOffset() && a.bytes > 0 {
			session.putBack(p)
			a.full = true
			return
		}
		a.add(p, &r)
	}
}

// add adds the result of a read to the response. It skips a result without records, error or divergence, if the
// previous result was successful and had the same offsets.
func (a *answer) add(p *followed, r *FetchResult) {
	if p.sent && !r.isUrgent() && r.HighWatermark == p.highWatermark && r.LogStartOffset == p.logStartOffset && r.RemovableOffset == p.removable {
		return
	}
	if p.entry == nil {
		p.entry = &brokerpb.FetchedPartition{TopicId: p.position.GetTopicId(), Partition: p.position.GetPartition()}
		a.entries, a.touched = append(a.entries, p.entry), append(a.touched, p)
	}
	e := p.entry
	e.Error, e.Records, e.Sync = r.Error, r.Records, r.Sync
	e.HighWatermark, e.LogStartOffset, e.LogEndOffset = r.HighWatermark, r.LogStartOffset, r.LogEndOffset
	e.RemovableOffset, p.removable = r.RemovableOffset, r.RemovableOffset
	if d := r.Diverging; d != nil {
		epoch, end := int32(d.Epoch), d.EndOffset
		e.Diverging = &brokerpb.EpochEndOffset{LeaderEpoch: &epoch, EndOffset: &end}
	}
	a.bytes += len(r.Records)
	if r.isUrgent() {
		a.urgent, p.awaiting = true, true
	}
	p.sent, p.highWatermark, p.logStartOffset = r.Error == nil && r.Diverging == nil, r.HighWatermark, r.LogStartOffset
}

// response returns the finished response.
func (a *answer) response() *brokerpb.ReplicaFetchResponse {
	for _, p := range a.touched {
		p.entry = nil
	}
	return &brokerpb.ReplicaFetchResponse{Partitions: a.entries}
}
