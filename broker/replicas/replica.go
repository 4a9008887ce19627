package replicas

import (
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/broker/log"
	"github.com/quorate/quorate/broker/partition"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/engine"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// Replica is this broker's replica of one partition. It consists of the log and of the partition state, which
// determines whether the log may be read or changed.
type Replica struct {
	id           image.PartitionID
	partitionLog *log.Log
	deps         *deps

	p engine.Partition

	// removal is used while this replica is the leader of a compacted log. p.Mu protects it.
	removal partition.Removal
	// removalWarned is set after a warning that tombstones wait for an absent replica, until they wait no longer.
	removalWarned atomic.Bool

	// replaced is set from a truncation of a compacted log below its high watermark until the next append. p.Changing
	// protects it.
	replaced *replacedRecords

	// lost contains the damaged offsets that no other replica had in the last round of the repair. found contains the
	// damage that was found while the log is verified, and is nil otherwise.
	lost, found atomic.Pointer[image.OffsetRanges]
}

// deps contains the values and functions that all replicas share. The functions may be called from any goroutine and
// never block.
type deps struct {
	self image.BrokerID
	// epoch returns the current broker epoch.
	epoch func() image.BrokerEpoch
	// brokers returns the newest metadata image. The replica uses it to check the registrations of other brokers.
	brokers func() *image.Image
	now     func() time.Time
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
}

func newReplica(h *engine.Host, id image.PartitionID, lg *log.Log, deps *deps) *Replica {
	r := &Replica{id: id, partitionLog: lg, deps: deps}
	r.p.Init(h, id, hostedLog{r})
	lg.OnSynced(r.synced)
	lg.CoordinateRemovals(r.compactionProgressed)
	return r
}

// Log returns the log of the replica.
func (r *Replica) Log() *log.Log { return r.partitionLog }

// followerFetched records how far a follower has fetched. It returns an error code if the fetch must be refused.
func (r *Replica) followerFetched(e partition.FollowerFetched) controllerpb.ErrorCode {
	fx, err := r.p.Step(e)
	if err != nil {
		return log.CodeOf(err)
	}
	r.allowRemovals()
	return fx.Refused
}

// Leads reports whether this broker is the leader of the partition.
func (r *Replica) Leads() bool { return r.p.Leads() }

// state returns the current partition state.
func (r *Replica) state() partition.State { return r.p.Current() }

// hostedLog implements [engine.Replica].
type hostedLog struct{ *Replica }

// replicaOf returns the replica that [storage.Open] has created for a partition.
func replicaOf(p *engine.Partition) *Replica { return p.Replica.(hostedLog).Replica }

func (r hostedLog) AwaitingSync() (end, unsynced int64) { return r.partitionLog.AwaitingSync() }
func (r hostedLog) HighWatermark() int64                { return r.partitionLog.HighWatermark() }
func (r hostedLog) RaiseHighWatermark(to int64)         { r.partitionLog.RaiseHighWatermark(to) }
func (r hostedLog) Failure() error                      { return r.partitionLog.Failure() }
func (r hostedLog) Changed()                            { r.deps.changed(r.id) }

func (r hostedLog) AssignEpoch(epoch image.LeaderEpoch, start int64) error {
	return r.partitionLog.AssignEpoch(epoch, start)
}
