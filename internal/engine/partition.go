package engine

import (
	"fmt"
	"slices"
	"sync"

	"github.com/quorate/quorate/alterpartition"
	"github.com/quorate/quorate/broker/partition"
	"github.com/quorate/quorate/fsm/image"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// Partition is the state of one replica, which determines whether its log may be read or changed. It has no goroutine.
type Partition struct {
	ID image.PartitionID
	// Replica is the log.
	Replica Replica
	host    *Host

	// Changing is held for each change of the log, from the check of the role and the leader epoch until the change has
	// ended. If both mutexes are needed, Changing is locked before Mu.
	Changing sync.Mutex
	// Mu protects State. It is never held while a file is used. So reads, fetches and changes of the high watermark do not
	// wait for a write to the disk.
	Mu sync.RWMutex
	// State is changed only by the methods of Partition.
	State partition.State
	// ledSince is the leader epoch in which this replica became the leader. It has been the leader without interruption
	// since then.
	ledSince image.LeaderEpoch
}

// Init prepares a Partition that has no role yet. [Storage.Open] calls it.
func (p *Partition) Init(h *Host, id image.PartitionID, r Replica) {
	p.ID, p.Replica, p.host, p.State, p.ledSince = id, r, h, partition.New(), partition.NoLeaderEpoch
}

// Current returns a copy of the state.
func (p *Partition) Current() partition.State {
	p.Mu.RLock()
	defer p.Mu.RUnlock()
	return p.State
}

// Leads reports whether this broker is the leader of the partition.
func (p *Partition) Leads() bool {
	p.Mu.RLock()
	defer p.Mu.RUnlock()
	return p.State.Role == partition.RoleLeader
}

// Is reports whether the replica has this role in this leader epoch.
func (p *Partition) Is(role partition.Role, epoch image.LeaderEpoch) bool {
	p.Mu.RLock()
	defer p.Mu.RUnlock()
	return p.State.Role == role && p.State.LeaderEpoch == epoch
}

func (p *Partition) end() int64 {
	end, _ := p.Replica.AwaitingSync()
	return end
}

// Admit returns the leader epoch for an append, or the code with which the append must be refused. If epoch is not
// [partition.NoLeaderEpoch], it must be the current leader epoch. The caller must hold Changing until it has appended.
func (p *Partition) Admit(acksAll bool, epoch image.LeaderEpoch) (image.LeaderEpoch, controllerpb.ErrorCode) {
	p.Mu.RLock()
	defer p.Mu.RUnlock()
	code := p.State.AdmitAppend(acksAll)
	if code == controllerpb.ErrorCode_ERROR_CODE_UNSPECIFIED && epoch != partition.NoLeaderEpoch && epoch != p.State.LeaderEpoch {
		code = controllerpb.ErrorCode_ERROR_CODE_NOT_LEADER_OR_FOLLOWER
	}
	return p.State.LeaderEpoch, code
}

// LogMoved tries to advance a leader's high watermark after the log has grown, or after more of it was synced.
func (p *Partition) LogMoved() {
	p.Mu.Lock()
	end, unsynced := p.Replica.AwaitingSync()
	fx, _ := p.stepLocked(partition.LocalAppend{LogEndOffset: end, Unsynced: unsynced, Now: p.host.now()}) // only a new leader epoch can fail
	p.Mu.Unlock()
	p.carryOut(fx)
}

// LeadsSince reports whether this replica has been the leader without interruption since a leader epoch. The caller must
// hold Mu.
func (p *Partition) LeadsSince(epoch image.LeaderEpoch) bool {
	return p.State.Role == partition.RoleLeader && epoch >= p.ledSince
}

// Verdict is [partition.State.AcksAllVerdict] for the records below offset, which were appended in this leader epoch.
func (p *Partition) Verdict(offset int64, epoch image.LeaderEpoch) (code controllerpb.ErrorCode, decided bool) {
	p.Mu.RLock()
	defer p.Mu.RUnlock()
	if !p.LeadsSince(epoch) {
		return controllerpb.ErrorCode_ERROR_CODE_NOT_LEADER_OR_FOLLOWER, true
	}
	return p.State.AcksAllVerdict(offset)
}

// ForgetProgress makes the log end of a follower unknown until its next fetch. A follower that no longer fetches then leaves
// the ISR, even if it has all records.
func (p *Partition) ForgetProgress(follower image.BrokerID) {
	p.Mu.Lock()
	defer p.Mu.Unlock()
	p.State.Followers = slices.Clone(p.State.Followers)
	for i := range p.State.Followers {
		if f := &p.State.Followers[i]; f.ID == follower {
			f.LogEndOffset = partition.UnknownOffset
		}
	}
}

// becomeLeader makes this broker the leader, or applies a new partition record if it already is. A new leader epoch
// starts at the log end. So becomeLeader first waits until a change of the log that is in progress has ended.
func (p *Partition) becomeLeader(record image.Partition, minISR int, offset image.MetadataOffset) error {
	if st := p.Current(); st.Role != partition.RoleLeader || record.LeaderEpoch > st.LeaderEpoch {
		p.Changing.Lock()
		defer p.Changing.Unlock()
	}
	p.Mu.Lock()
	end, unsynced := p.Replica.AwaitingSync()
	fx, err := p.stepLocked(partition.BecomeLeader{
		Partition: record, MinISR: minISR, MetadataOffset: offset, LogEndOffset: end, Unsynced: unsynced,
		HighWatermark: p.Replica.HighWatermark(), Now: p.host.now(),
	})
	if err == nil && fx.NewLeader {
		p.ledSince = record.LeaderEpoch
	}
	p.Mu.Unlock()
	p.carryOut(fx)
	return err
}

// AwaitChange is called after the replica has become a follower in a new leader epoch, and before its fetch starts. It
// waits until a change of the log from the previous epoch has ended. The log end is then final, and the fetch can start
// there.
func (p *Partition) AwaitChange() {
	p.Changing.Lock()
	defer p.Changing.Unlock()
}

// remove ends the use of the replica. Waiting requests are completed with an error, and later requests are refused.
func (p *Partition) remove() {
	p.stepLogged(partition.Deleted{})
}

// metadataChanged applies a new min.insync.replicas or a changed broker registration, if this broker is the leader.
func (p *Partition) metadataChanged(im *image.Image) {
	if st := p.Current(); st.Role == partition.RoleLeader {
		p.stepLogged(partition.MetadataChanged{MinISR: minISR(im, p.ID, len(st.Replicas)), MetadataOffset: im.Offset(), Now: p.host.now()})
	}
}

// answered applies the controller's response to an AlterPartition request.
func (p *Partition) answered(a partition.AlterPartitionAnswered) {
	a.Now = p.host.now()
	p.stepLogged(a)
}

func (p *Partition) stepLogged(e partition.Event) {
	if _, err := p.Step(e); err != nil {
		p.host.log.Error("partition step failed", "partition", p.ID.String(), "event", fmt.Sprintf("%T", e), "error", err)
	}
}

// Step applies an event to the state, and carries out its effects.
func (p *Partition) Step(e partition.Event) (partition.Effects, error) {
	p.Mu.Lock()
	fx, err := p.stepLocked(e)
	p.Mu.Unlock()
	p.carryOut(fx)
	return fx, err
}

// stepLocked applies an event to the partition state. It also updates the leader epoch and the high watermark of the
// log, because other goroutines must see them together with the new state. After an error, the state is unchanged. The
// caller must hold p.Mu.
func (p *Partition) stepLocked(e partition.Event) (partition.Effects, error) {
	next, fx := p.State.Step(p.Facts(), e)
	if start := fx.StartEpoch; start != nil {
		if err := p.Replica.AssignEpoch(start.Epoch, start.Offset); err != nil {
			return partition.Effects{}, err
		}
	}
	p.State = next
	if fx.HighWatermarkMoved {
		p.Replica.RaiseHighWatermark(next.HighWatermark)
	}
	return fx, nil
}

// Facts returns the inputs of a step that do not belong to the replica.
func (p *Partition) Facts() partition.Facts {
	c := &p.host.cfg
	return partition.Facts{
		Self: c.ID, SelfEpoch: c.Epoch(), LagTimeMax: c.LagTimeMax, Brokers: c.Received.Image(),
	}
}

// carryOut updates the metrics, notifies waiting requests, and queues the AlterPartition request of fx. The caller must
// have released p.Mu. carryOut ignores fx.Fetch, which [Host.applyFollowers] handles.
func (p *Partition) carryOut(fx partition.Effects) {
	switch {
	case fx.Answer == partition.Expanded:
		p.host.cfg.Metrics.isrExpands.Inc()
	case fx.Answer == partition.Shrunk:
		p.host.cfg.Metrics.isrShrinks.Inc()
	case fx.Answer.Failed():
		p.host.cfg.Metrics.isrFailures.Inc()
	}
	if fx.HighWatermarkMoved || fx.CompleteWaiters {
		p.Replica.Changed()
	}
	if fx.Submit != nil {
		p.submit(fx.Submit, fx.Answer == partition.Repeated)
	}
}

// submit queues an AlterPartition request for the controller. This fails if the queue is full, or if an earlier request
// for the partition has no response yet. The leader then drops the proposal, as in Kafka. It proposes again to add a
// follower to the ISR when that follower fetches, and to remove followers when [Host.CheckLags] runs its next check.
func (p *Partition) submit(proposal *partition.Proposal, repeat bool) {
	err := p.host.cfg.Submit(alterpartition.Item{Partition: p.ID, Proposal: proposal, Repeat: repeat, Done: p.answered})
	if err != nil {
		p.host.log.Debug("the change of the ISR could not be queued; it will be retried", "partition", p.ID.String(), "change", proposal.String(), "reason", err)
		p.answered(partition.AlterPartitionAnswered{Proposal: proposal, Code: controllerpb.ErrorCode_ERROR_CODE_OPERATION_NOT_ATTEMPTED})
	}
}
