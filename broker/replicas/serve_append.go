package replicas

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/quorate/quorate/broker/kafka"
	"github.com/quorate/quorate/broker/log"
	"github.com/quorate/quorate/broker/partition"
	"github.com/quorate/quorate/broker/recordbatch"
	"github.com/quorate/quorate/fsm/image"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

const acksAll = -1

// CanAppend returns an error if this replica cannot accept an append at the moment. It checks the role and, for
// acks=all, the size of the ISR.
func (r *Replica) CanAppend(requiredAcks int16) error {
	r.p.Mu.RLock()
	defer r.p.Mu.RUnlock()
	return codeError(r.p.State.AdmitAppend(requiredAcks == acksAll))
}

// AppendAsLeader checks and appends one batch of a client, and then tries to advance the high watermark.
func (r *Replica) AppendAsLeader(batch []byte, requiredAcks int16) (kafka.AppendResult, error) {
	return r.AppendTransactional(batch, requiredAcks, kafka.Verification{})
}

// VerifyTransaction must be called before the transaction coordinator is asked about this partition. See [log.Log.Verify].
func (r *Replica) VerifyTransaction(producerID int64, epoch int16) (v kafka.Verification, needed bool) {
	verification, needed := r.partitionLog.Verify(producerID, epoch)
	return kafka.Verification(verification), needed
}

// AppendTransactional is like AppendAsLeader, but the batch may be part of the transaction that v verifies.
func (r *Replica) AppendTransactional(batch []byte, requiredAcks int16, v kafka.Verification) (kafka.AppendResult, error) {
	parsed, err := log.ParseProduce(batch, r.partitionLog.Config(), r.deps.now())
	if err != nil {
		return kafka.AppendResult{}, logError(err)
	}
	return r.append(parsed.Verified(log.Verification(v)), requiredAcks, partition.NoLeaderEpoch)
}

// AppendBatch appends a batch that the broker itself has built, under the rules for acks=all. The batch may have any
// attributes and several records. AppendBatch writes the offsets and the leader epoch into the batch. Call
// [Replica.IsReplicated] to find out when the records are replicated.
//
// After an error, nothing was appended. The error is NOT_LEADER_OR_FOLLOWER if epoch is not the current leader epoch,
// NOT_ENOUGH_REPLICAS if the ISR is smaller than min.insync.replicas, and MESSAGE_TOO_LARGE if the batch is larger than
// max.message.bytes.
func (r *Replica) AppendBatch(b recordbatch.Batch, epoch image.LeaderEpoch) (kafka.AppendResult, error) {
	if limit := r.partitionLog.Config().MessageBytesMax; len(b) > int(limit) {
		return kafka.AppendResult{}, fmt.Errorf("%w: the batch has %d bytes, max.message.bytes is %d", kerr.MessageTooLarge, len(b), limit)
	}
	return r.append(log.OwnBatch(b), acksAll, epoch)
}

// AppendMarker appends the marker that ends a producer's transaction in this partition, under the rules for acks=all.
// epoch is the expected leader epoch, or [partition.NoLeaderEpoch]. The transaction has ended when the marker is
// replicated, see [Replica.IsReplicated]. The coordinator may append a marker again if it does not know the result.
//
// After an error, nothing was appended. Errors: NOT_LEADER_OR_FOLLOWER, NOT_ENOUGH_REPLICAS, and
//   - INVALID_PRODUCER_EPOCH: the producer has written with a newer epoch.
//   - TRANSACTION_COORDINATOR_FENCED: a newer coordinator has ended a transaction of the producer.
func (r *Replica) AppendMarker(m log.Marker, epoch image.LeaderEpoch) (kafka.AppendResult, error) {
	b, err := m.Batch(r.deps.now())
	if err != nil {
		return kafka.AppendResult{}, err
	}
	return r.append(b, acksAll, epoch)
}

// append appends a batch as the leader, and then tries to advance the high watermark. If epoch is not
// [partition.NoLeaderEpoch], it must be the current leader epoch.
func (r *Replica) append(batch log.ProduceBatch, requiredAcks int16, epoch image.LeaderEpoch) (kafka.AppendResult, error) {
	appended, epoch, err := r.appendLocal(batch, requiredAcks, epoch)
	if err != nil {
		return kafka.AppendResult{}, err
	}
	r.p.LogMoved()
	if !appended.Duplicate {
		r.deps.appended(r.id)
	}
	return kafka.AppendResult{
		FirstOffset: appended.FirstOffset, LastOffset: appended.LastOffset, LogStartOffset: appended.LogStartOffset,
		LogAppendTimeMs: appended.LogAppendTimeMs, LeaderEpoch: epoch,
	}, nil
}

// appendLocal checks that this replica accepts appends, and appends the batch. It returns the leader epoch of the batch.
// It holds r.p.Changing, so no new leader epoch can start between the check and the append.
func (r *Replica) appendLocal(batch log.ProduceBatch, requiredAcks int16, epoch image.LeaderEpoch) (log.Appended, image.LeaderEpoch, error) {
	r.p.Changing.Lock()
	defer r.p.Changing.Unlock()
	epoch, code := r.p.Admit(requiredAcks == acksAll, epoch)
	if err := codeError(code); err != nil {
		return log.Appended{}, 0, err
	}
	appended, err := r.partitionLog.Append(batch, epoch)
	return appended, epoch, logError(err)
}

// IsReplicated reports whether the ISR has all records below offset, so that an append with acks=all is complete. epoch
// is the leader epoch of the append. The error means that the append has failed.
func (r *Replica) IsReplicated(offset int64, epoch image.LeaderEpoch) (bool, error) {
	code, decided := r.p.Verdict(offset, epoch)
	return decided && code == controllerpb.ErrorCode_ERROR_CODE_UNSPECIFIED, codeError(code)
}

// HighWatermarkIn returns the high watermark of the leader. The error is NOT_LEADER_OR_FOLLOWER if this replica is not the
// leader, or if epoch is not the current leader epoch.
func (r *Replica) HighWatermarkIn(epoch image.LeaderEpoch) (int64, error) {
	r.p.Mu.RLock()
	defer r.p.Mu.RUnlock()
	if r.p.State.Role != partition.RoleLeader || r.p.State.LeaderEpoch != epoch {
		return 0, kerr.NotLeaderForPartition
	}
	return r.p.State.HighWatermark, nil
}

// codeError returns the error for a Kafka error code, or nil for UNSPECIFIED.
func codeError(code controllerpb.ErrorCode) error {
	if code == controllerpb.ErrorCode_ERROR_CODE_UNSPECIFIED {
		return nil
	}
	if known := kerr.ErrorForCode(int16(code)); known != nil {
		return known
	}
	return kerr.UnknownServerError
}

// logError adds a Kafka error code to an error of the log, unless it already has one.
func logError(err error) error {
	if _, refused := controllerpb.CodeOf(err); refused || err == nil {
		return err
	}
	return fmt.Errorf("%w: %v", codeError(log.CodeOf(err)), err)
}
