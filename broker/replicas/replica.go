package replicas

import (
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/alterpartition"
	"github.com/quorate/quorate/broker/log"
	"github.com/quorate/quorate/broker/partition"
	"github.com/quorate/quorate/fsm/image"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// Replica is this broker's replica of one partition. It consists of the log and of the partition state, which
// determines whether the log may be read or changed.
type Replica struct {
	id           image.PartitionID
	partitionLog *log.Log
	deps         *deps

	// changing is held for each change of the log, from the check of the role and the leader epoch until the change has
	// ended. If both mutexes are needed, changing is locked before mu.
	changing sync.Mutex
	// mu protects the state. It is never held while a file is used. So reads, fetches and changes of the high watermark
	// do not wait for a write to the disk.
	mu sync.RWMutex
	st partition.State
	// ledSince is the leader epoch in which this replica became the leader. It has been the leader without interruption
	// since then.
	ledSince image.LeaderEpoch
	removed  bool
	// removal is used while this replica is the leader of a compacted log.
	removal partition.Removal
	// removalWarned is set after a warning that tombstones wait for an absent replica, until they wait no longer.
	removalWarned atomic.Bool

	// replaced is set from a truncation of a compacted log below its high watermark until the next append. changing
	// protects it.
	replaced *replacedRecords

	// lost contains the damaged offsets that no other replica had in the last round of the repair. found contains the
	// damage that was found while the log is verified, and is nil otherwise.
	lost, found atomic.Pointer[image.OffsetRanges]
}

// deps contains the values and functions that all replicas share. The functions may be called from any goroutine and
// never block.
type deps struct {
	self       image.BrokerID
	lagTimeMax time.Duration
	// epoch returns the current broker epoch.
	epoch func() image.BrokerEpoch
	// brokers returns the newest metadata image. The replica uses it to check the registrations of other brokers.
	brokers func() *image.Image
	now     func() time.Time
	// submit queues an AlterPartition request for the controller.
	submit func(alterpartition.Item) error
	// changed makes waiting requests of clients and followers check the partition again.
	changed func(image.PartitionID)
	// appended makes waiting fetches of followers check the partition again.
	appended func(image.PartitionID)
	// refresh makes a follower send its position if it was withheld or has changed. Unlike the other functions, it may block.
	refresh func(image.PartitionID)
	metrics *metrics
	slog    *slog.Logger
	// sent and received limit the replication of throttled replicas, as leader and as follower.
	sent, received throttle
	// doubts and losses are what the unclean recovery needs to know beside the logs.
	doubts doubts
	losses losses
}

func newReplica(id image.PartitionID, lg *log.Log, deps *deps) *Replica {
	r := &Replica{id: id, partitionLog: lg, deps: deps, st: partition.New(), ledSince: partition.NoLeaderEpoch}
	lg.OnSynced(r.synced)
	lg.CoordinateRemovals(r.compactionProgressed)
	return r
}

// Log returns the log of the replica.
func (r *Replica) Log() *log.Log { return r.partitionLog }

// becomeLeader makes this broker the leader, or applies a new partition record if it already is. A new leader epoch
// starts at the log end. So becomeLeader first waits until a change of the log that is in progress has ended.
func (r *Replica) becomeLeader(p image.Partition, minISR int, offset image.MetadataOffset) (partition.Effects, error) {
	if st := r.state(); st.Role != partition.RoleLeader || p.LeaderEpoch > st.LeaderEpoch {
		r.changing.Lock()
		defer r.changing.Unlock()
	}
	r.mu.Lock()
	end, unsynced := r.partitionLog.AwaitingSync()
	fx, err := r.stepLocked(partition.BecomeLeader{
		Partition: p, MinISR: minISR, MetadataOffset: offset, LogEndOffset: end, Unsynced: unsynced,
		HighWatermark: r.partitionLog.HighWatermark(), Now: r.deps.now(),
	})
	if err == nil && fx.NewLeader {
		r.ledSince = p.LeaderEpoch
	}
	r.mu.Unlock()
	r.carryOut(fx)
	r.allowRemovals() // the assignment may have lost a replica
	return fx, err
}

// becomeFollower applies a partition record that has another leader or no leader.
func (r *Replica) becomeFollower(p image.Partition, inControlledShutdown bool) (partition.Effects, error) {
	return r.step(partition.BecomeFollower{Partition: p, InControlledShutdown: inControlledShutdown})
}

// awaitChange is called after the replica has become a follower in a new leader epoch, and before its fetch starts. It
// waits until a change of the log from the previous epoch has ended. The log end is then final, and the fetch can start
// there.
func (r *Replica) awaitChange() {
	r.changing.Lock()
	defer r.changing.Unlock()
}

// remove ends the use of the replica. Waiting requests are completed with an error, and later requests are refused.
func (r *Replica) remove() {
	r.mu.Lock()
	r.removed = true
	fx, _ := r.stepLocked(partition.Deleted{})
	r.mu.Unlock()
	r.carryOut(fx)
}

// checkLag proposes to remove from the ISR the followers that have fallen behind. It does nothing if this broker is not
// the leader.
func (r *Replica) checkLag() {
	if r.Leads() {
		r.stepLogged(partition.CheckLag{Now: r.deps.now()})
		r.warnAboutRemovals()
	}
}

// metadataChanged applies a new min.insync.replicas or a changed broker registration, if this broker is the leader.
func (r *Replica) metadataChanged(minISR int, offset image.MetadataOffset) {
	if r.Leads() {
		r.stepLogged(partition.MetadataChanged{MinISR: minISR, MetadataOffset: offset, Now: r.deps.now()})
	}
}

// answered applies the controller's response to an AlterPartition request.
func (r *Replica) answered(a partition.AlterPartitionAnswered) {
	a.Now = r.deps.now()
	r.stepLogged(a)
}

// followerFetched records how far a follower has fetched. It returns an error code if the fetch must be refused.
func (r *Replica) followerFetched(e partition.FollowerFetched) controllerpb.ErrorCode {
	fx, err := r.step(e)
	if err != nil {
		return log.CodeOf(err)
	}
	r.allowRemovals()
	return fx.Refused
}

// Leads reports whether this broker is the leader of the partition.
func (r *Replica) Leads() bool {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.st.Role == partition.RoleLeader
}

// state returns the current partition state.
func (r *Replica) state() partition.State {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.st
}

func (r *Replica) stepLogged(e partition.Event) {
	if _, err := r.step(e); err != nil {
		r.deps.slog.Error("partition step failed", "partition", r.partitionLog.Name().String(), "event", fmt.Sprintf("%T", e), "error", err)
	}
}

func (r *Replica) step(e partition.Event) (partition.Effects, error) {
	r.mu.Lock()
	fx, err := r.stepLocked(e)
	r.mu.Unlock()
	r.carryOut(fx)
	return fx, err
}

// stepLocked applies an event to the partition state. It also updates the leader epoch and the high watermark of the
// log, because other goroutines must see them together with the new state. After an error, the state is unchanged. The
// caller must hold r.mu.
func (r *Replica) stepLocked(e partition.Event) (partition.Effects, error) {
	next, fx := r.st.Step(r.facts(), e)
	if start := fx.StartEpoch; start != nil {
		if err := r.partitionLog.AssignEpoch(start.Epoch, start.Offset); err != nil {
			return partition.Effects{}, err
		}
	}
	r.st = next
	if fx.HighWatermarkMoved {
		r.partitionLog.RaiseHighWatermark(next.HighWatermark)
	}
	return fx, nil
}

func (r *Replica) facts() partition.Facts {
	return partition.Facts{
		Self: r.deps.self, SelfEpoch: r.deps.epoch(), LagTimeMax: r.deps.lagTimeMax, Brokers: r.deps.brokers(),
	}
}

// carryOut updates the metrics, notifies waiting requests, and queues the AlterPartition request of fx. The caller must
// have released r.mu. carryOut ignores fx.Fetch, which [Manager.applyFollowers] handles.
func (r *Replica) carryOut(fx partition.Effects) {
	switch {
	case fx.Answer == partition.Expanded:
		r.deps.metrics.isrExpands.Inc()
	case fx.Answer == partition.Shrunk:
		r.deps.metrics.isrShrinks.Inc()
	case fx.Answer.Failed():
		r.deps.metrics.isrFailures.Inc()
	}
	if fx.HighWatermarkMoved || fx.CompleteWaiters {
		r.deps.changed(r.id)
	}
	if fx.Submit != nil {
		r.submit(fx.Submit, fx.Answer == partition.Repeated)
	}
}

// submit queues an AlterPartition request for the controller. This fails if the queue is full, or if an earlier request
// for the partition has no response yet. The leader then drops the proposal, as in Kafka. It proposes again to add a
// follower to the ISR when that follower fetches, and to remove followers when [Manager.CheckLags] runs its next check.
func (r *Replica) submit(p *partition.Proposal, repeat bool) {
	err := r.deps.submit(alterpartition.Item{Partition: r.id, Proposal: p, Repeat: repeat, Done: r.answered})
	if err != nil {
		r.deps.slog.Debug("the change of the ISR could not be queued; it will be retried", "partition", r.partitionLog.Name().String(), "change", p.String(), "reason", err)
		r.answered(partition.AlterPartitionAnswered{Proposal: p, Code: controllerpb.ErrorCode_ERROR_CODE_OPERATION_NOT_ATTEMPTED})
	}
}
