package replica

import (
	"errors"
	"fmt"

	"github.com/quorate/quorate/broker/partition"
	"github.com/quorate/quorate/fsm/image"
	brokerpb "github.com/quorate/quorate/proto/broker/v1"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// use applies the leader's response for one partition. answered is the number of the request. use ignores the response
// if the partition is no longer fetched, or if a later request has sent another log position or leader epoch for it.
func (f *fetcher) use(answered int64, e *brokerpb.FetchedPartition) {
	id, ok := idOf(e)
	if !ok {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	p := f.partitions[id]
	if p == nil || p.status != StatusFetching || !p.sent || p.sentIn > answered {
		return
	}
	p.leaderEnd, p.leaderSyncs = e.GetLogEndOffset(), e.GetSync()
	switch {
	case e.GetError() != nil:
		f.refused(p, e)
	case e.GetDiverging() != nil:
		f.diverged(p, e.GetDiverging())
	default:
		f.advance(p, e)
	}
}

// refused handles an error code from the leader for one partition. If the leader has a later leader epoch, fetching
// stops until the metadata contains this epoch. After other errors, fetching continues after a delay.
func (f *fetcher) refused(p *follow, e *brokerpb.FetchedPartition) {
	switch code := e.GetError().GetCode(); code {
	case controllerpb.ErrorCode_ERROR_CODE_FENCED_LEADER_EPOCH:
		f.fail(p, "fetch", &controllerpb.RefusedError{Err: e.GetError()})
	case controllerpb.ErrorCode_ERROR_CODE_OFFSET_OUT_OF_RANGE:
		f.outOfRange(p, e)
	default:
		f.manager.logger.Debug("replica fetch delayed", "partition", p.Partition, "leader", p.Leader, "code", code.KafkaName())
		f.delay(p, &controllerpb.RefusedError{Err: e.GetError()})
	}
}

// outOfRange handles a fetch offset that is not in the leader's log. It truncates or discards the follower's log where
// necessary, and continues at an offset that the leader has. The response contains the bounds of the leader's log.
func (f *fetcher) outOfRange(p *follow, e *brokerpb.FetchedPartition) {
	start, _, end := p.Replica.Offsets()
	r := partition.RecoverOutOfRange(start, end, e.GetLogStartOffset(), e.GetLogEndOffset())
	f.manager.logger.Warn("replica fetch out of range", "partition", p.Partition, "leader", p.Leader, "logStart", start, "logEnd", end,
		"leaderLogStart", e.GetLogStartOffset(), "leaderLogEnd", e.GetLogEndOffset(), "restart", r.Restart, "offset", r.Offset)
	err := f.keepCommitted(p, p.leaderEnd)
	switch {
	case err != nil:
	case r.Restart:
		err = p.Replica.RestartAt(r.Offset)
	case r.Offset < end:
		_, err = p.Replica.TruncateTo(r.Offset)
	case p.lastEpoch > p.LeaderEpoch:
		// No leader has written this epoch, so the last batch is damaged. Its checksum does not cover the epoch.
		_, err = p.Replica.TruncateTo(end - 1)
	}
	f.moved(p, "recover from out of range", err)
}

// diverged truncates the log after the leader has reported that the logs diverge. d is the epoch end in the leader's
// response.
func (f *fetcher) diverged(p *follow, d *brokerpb.EpochEndOffset) {
	leader := partition.EpochEnd{Epoch: partition.NoLeaderEpoch, EndOffset: partition.UnknownOffset}
	if d.LeaderEpoch != nil {
		leader.Epoch = image.LeaderEpoch(d.GetLeaderEpoch())
	}
	if d.EndOffset != nil {
		leader.EndOffset = d.GetEndOffset()
	}
	_, high, end := p.Replica.Offsets()
	to := partition.TruncationOffset(p.Replica, leader, p.offset, end)
	f.manager.logger.Info("replica log truncated", "partition", p.Partition, "leader", p.Leader, "leaderEpoch", p.LeaderEpoch, "lastEpoch", p.lastEpoch,
		"logEnd", end, "highWatermark", high, "to", to)
	err := f.keepCommitted(p, to)
	if err == nil {
		_, err = p.Replica.TruncateTo(to)
	}
	f.moved(p, "truncate the log", err)
}

// committedRemover is a [Replica] that keeps and reports the committed records that it must remove.
type committedRemover interface {
	RemoveCommitted(offset, leaderEnd int64) error
}

// keepCommitted must be called before the records from an offset on are removed because the leader does not have them.
// Only a loss of data, as in an unclean election, can remove records below the high watermark.
func (f *fetcher) keepCommitted(p *follow, offset int64) error {
	_, high, _ := p.Replica.Offsets()
	if offset >= high {
		return nil
	}
	if r, ok := p.Replica.(committedRemover); ok {
		return r.RemoveCommitted(offset, p.leaderEnd)
	}
	f.manager.logger.Warn("committed records are removed", "partition", p.Partition, "leader", p.Leader, "highWatermark", high, "to", offset)
	return nil
}

// advance appends the fetched records and applies the leader's high watermark and log start offset.
func (f *fetcher) advance(p *follow, e *brokerpb.FetchedPartition) {
	if !f.followRemovable(p, e) {
		return
	}
	if len(e.GetRecords()) > 0 {
		err := p.Replica.AppendAsFollower(e.GetRecords(), p.LeaderEpoch)
		if errors.Is(err, ErrBadRecords) {
			f.manager.logger.Warn("bad records, will fetch them again", "partition", p.Partition, "leader", p.Leader, "offset", p.offset, "error", err)
			f.delay(p, err)
			return
		}
		if f.moved(p, "append", err); p.status != StatusFetching {
			return
		}
	}
	p.backoff, p.failure = 0, nil
	p.Replica.FollowHighWatermark(e.GetHighWatermark())
	if leader := e.GetLogStartOffset(); leader > p.logStart && leader <= p.offset {
		if err := p.Replica.AdvanceLogStart(leader); err != nil {
			f.fail(p, "advance the log start", err)
			return
		}
		p.logStart = leader
		f.resend(p) // the leader may wait until this replica has deleted the records
	}
	if bytes := len(e.GetRecords()); bytes > 0 && p.Replica.Throttle(bytes) {
		f.pause(p, throttlePause)
	}
}

// moved handles the result of an operation that should have changed the log. what is the name of the operation, and err
// is its error. After an error, moved stops the fetch of the partition. If the log has changed, the next request
// contains the new log position. If the log has not changed, moved delays the fetch, because the leader would send the
// same response again.
func (f *fetcher) moved(p *follow, what string, err error) {
	if err != nil {
		f.fail(p, what, err)
		return
	}
	offset, epoch, start := p.offset, p.lastEpoch, p.logStart
	p.locate()
	if p.offset == offset && p.lastEpoch == epoch && p.logStart == start {
		f.manager.logger.Warn("replica fetch makes no progress", "partition", p.Partition, "leader", p.Leader, "doing", what,
			"offset", offset, "lastEpoch", fmt.Sprint(epoch))
		f.delay(p, fmt.Errorf("%s: the log still ends at offset %d, leader epoch %d", what, offset, epoch))
		return
	}
	f.resend(p)
}
