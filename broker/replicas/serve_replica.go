package replicas

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/quorate/quorate/broker/kafka"
	"github.com/quorate/quorate/broker/partition"
	"github.com/quorate/quorate/broker/replica"
	"github.com/quorate/quorate/fsm/image"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// ReadForReplica reads records up to the log end for a follower. It implements [replica.Source].
func (rs *Manager) ReadForReplica(id image.PartitionID, q replica.FetchRequest) replica.FetchResult {
	r, err := rs.Get(id)
	if err != nil {
		return refuse(replica.FetchResult{}, err)
	}
	return r.readForReplica(q)
}

func (r *Replica) readForReplica(q replica.FetchRequest) replica.FetchResult {
	v, err := r.checkFollowerRead(q)
	out := replica.FetchResult{HighWatermark: v.High, LogStartOffset: v.Start, LogEndOffset: v.End}
	out.Sync = r.partitionLog.Config().FlushMessages == 1
	if err != nil {
		return refuse(out, err)
	}
	if out.Throttled = q.FetchOffset < v.End && r.throttleLeader(q.Replica, 0); out.Throttled {
		q.BytesMax, q.OneBatch = 0, false
	}
	found, records, err := r.read(v, kafka.ReadRequest{
		Offset: q.FetchOffset, CurrentLeaderEpoch: q.LeaderEpoch, LastFetchedEpoch: q.LastFetchedEpoch,
		LeaderOnly: true, BytesMax: q.BytesMax, OneBatch: q.OneBatch,
	}, v.End)
	if err != nil {
		return refuse(out, err)
	}
	if found.Diverging != nil {
		out.Diverging = found.Diverging
		return out // the fetch does not count (KAFKA-13141)
	}
	if records != nil {
		defer records.Release()
		if out.Records, err = records.Bytes(); err != nil {
			return refuse(out, logError(err))
		}
		r.throttleLeader(q.Replica, len(out.Records))
	}
	out.RemovableOffset = r.partitionLog.Removable()
	if !q.Counts {
		return out
	}
	code := r.followerFetched(partition.FollowerFetched{
		Follower: q.Replica, LeaderEpoch: q.LeaderEpoch, BrokerEpoch: q.BrokerEpoch,
		FetchOffset: q.FetchOffset, LogStartOffset: q.LogStartOffset, LeaderLogEndOffset: v.End, At: q.At,
		CompactedOffset: q.CompactedOffset,
	})
	if err := codeError(code); err != nil {
		return refuse(out, err)
	}
	return out
}

// checkFollowerRead returns an error if a follower's fetch must be refused. See [partition.State.CheckFollower] for the
// rules. The returned view is valid even if there is an error.
func (r *Replica) checkFollowerRead(q replica.FetchRequest) (view, error) {
	r.p.Mu.RLock()
	defer r.p.Mu.RUnlock()
	v := view{r.p.State.Role == partition.RoleLeader, r.p.State.LeaderEpoch, r.partitionLog.Bounds()}
	f := r.p.Facts()
	return v, codeError(r.p.State.CheckFollower(&f, q.Replica, q.LeaderEpoch, q.BrokerEpoch))
}

// refuse returns the result of a refused fetch. This is a copy of the parameter out that contains the error and no
// records.
func refuse(out replica.FetchResult, err error) replica.FetchResult {
	out.Records = nil
	code, hasCode := controllerpb.CodeOf(err)
	if !hasCode {
		code = controllerpb.ErrorCode(kerr.UnknownServerError.Code)
		var known *kerr.Error
		if errors.As(err, &known) {
			code = controllerpb.ErrorCode(known.Code)
		}
	}
	out.Error = controllerpb.NewError(code, "%v", err)
	return out
}
