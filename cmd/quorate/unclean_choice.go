package main

import (
	"cmp"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/logend"
	brokerpb "github.com/quorate/quorate/proto/broker/v1"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// electable is a partition without a leader, with the states of its replicas.
type electable struct {
	name     partitionName
	state    *metadatapb.Partition
	replicas []electableReplica // in the order of the partition's replica list
}

// electableReplica is one replica of a partition without a leader. It is printed as one row of a table.
type electableReplica struct {
	broker int32
	state  string                // the broker's state in the metadata
	held   *brokerpb.HeldReplica // state of the replica's log, or nil if the broker did not return it
	why    string                // why held is nil
	note   string
}

func (r *electableReplica) isLive() bool { return r.state == "UNFENCED" }

// Values of choice.basis. They explain how choice.lossFrom was determined.
const (
	// lossNone means that the new leader was in sync, so no records are lost.
	lossNone = "none"
	// lossLogEnd means that records after the end of the new leader's log may be lost. This log has a record of the
	// last leader epoch, so it is a prefix of the last leader's log.
	lossLogEnd = "log-end"
	// lossHighWatermark means that records from the new leader's high watermark on may be lost. The new leader has no
	// record of the last leader epoch, so its records after the high watermark may differ from the last leader's.
	lossHighWatermark = "high-watermark"
	// lossUnknown means that the broker of the new leader did not answer.
	lossUnknown = "unknown"
)

// choice is the replica that was chosen as the new leader, with the first record that may be lost.
type choice struct {
	// leader is the broker that the controller is asked to elect. If this broker is fenced before the election, the
	// controller may elect an in-sync replica, but never another replica that is out of sync.
	leader int32
	basis  string
	// lossFrom is the first offset that may be lost. It is -1 if nothing is lost or if the offset is unknown.
	lossFrom int64
	refused  *failure
}

// choose selects the new leader of a partition. named is the broker that the operator has selected, or noNode. The
// first of these rules that applies is used:
//   - If a replica is in sync and its broker is unfenced, this replica becomes the leader.
//   - If named is a broker, the replica on this broker becomes the leader.
//   - The replica with the most records becomes the leader. See [logend.Best]. With brokers of earlier releases, the
//     comparison uses the leader epoch of the last record, then the end of the log, then the order of the replicas.
//
// Only replicas on unfenced brokers can become the leader. If one of these brokers has not answered, its replica may
// have the most records. The last rule is then used only if force is true. Otherwise choose returns a choice with an
// error.
func (e *electable) choose(named int32, force bool) choice {
	if clean := e.inSync(); clean >= 0 {
		e.replicas[clean].note = "in sync"
		e.annotate(clean)
		return choice{leader: e.replicas[clean].broker, basis: lossNone, lossFrom: -1}
	}
	live, silent := e.liveAndSilent()
	chosen := -1
	switch {
	case named != noNode:
		chosen = slices.IndexFunc(e.replicas, func(r electableReplica) bool { return r.broker == named })
		if chosen < 0 || !e.replicas[chosen].isLive() {
			e.annotate(-1)
			return choice{refused: refused(controllerpb.ErrorCode_ERROR_CODE_ELIGIBLE_LEADERS_NOT_AVAILABLE,
				"broker %d cannot lead: the leader must be one of the replicas %s and unfenced; unfenced are %s",
				named, image.FormatReplicas(ids(e.state.GetReplicas())), image.FormatReplicas(ids(live)))}
		}
	case len(live) == 0:
		e.annotate(-1)
		return choice{refused: refused(controllerpb.ErrorCode_ERROR_CODE_ELIGIBLE_LEADERS_NOT_AVAILABLE,
			"none of the replicas %s is on an unfenced broker; start one of them", image.FormatReplicas(ids(e.state.GetReplicas())))}
	case len(silent) > 0 && !force:
		e.annotate(-1)
		return choice{refused: refused(controllerpb.ErrorCode_ERROR_CODE_ELIGIBLE_LEADERS_NOT_AVAILABLE,
			"unfenced replicas %s do not report their logs, and one of them may have the most complete one: try again, select a leader with --candidate ID, or continue without them with --force",
			image.FormatReplicas(ids(silent)))}
	default:
		chosen = e.furthest()
	}
	e.annotate(chosen)
	c := choice{leader: e.replicas[chosen].broker, basis: lossUnknown, lossFrom: -1}
	if held := e.replicas[chosen].held; held != nil {
		c.basis, c.lossFrom = lossHighWatermark, held.GetHighWatermark()
		if held.LastEpoch != nil && held.GetLastEpoch() == e.state.GetLeaderEpoch()-1 {
			c.basis, c.lossFrom = lossLogEnd, held.GetLogEndOffset()
		}
	}
	return c
}

// inSync returns the index of a replica that is in sync and on an unfenced broker, or -1. If the ISR is empty, the
// replicas in the ELR count as in sync.
func (e *electable) inSync() int {
	eligible := e.state.GetIsr()
	if len(eligible) == 0 {
		eligible = e.state.GetElr()
	}
	return slices.IndexFunc(e.replicas, func(r electableReplica) bool { return r.isLive() && slices.Contains(eligible, r.broker) })
}

func (e *electable) liveAndSilent() (live, silent []int32) {
	for _, r := range e.replicas {
		if r.isLive() {
			live = append(live, r.broker)
			if r.held == nil {
				silent = append(silent, r.broker)
			}
		}
	}
	return live, silent
}

// furthest returns the index of the replica with the most records on an unfenced broker. It prefers replicas whose
// brokers have answered.
func (e *electable) furthest() int {
	if best := e.mostComplete(); best >= 0 {
		return best
	}
	best := -1
	for i := range e.replicas {
		if e.replicas[i].isLive() && (best < 0 || compareReplicas(e.replicas[i].held, e.replicas[best].held) > 0) {
			best = i
		}
	}
	return best
}

// mostComplete returns the index of the replica that the unclean recovery would elect among those on unfenced brokers that
// have answered. The operator decides, so a log from an old directory counts too. The result is -1 if a broker of an earlier
// release does not describe its log.
func (e *electable) mostComplete() int {
	var logs []logend.Log
	for _, r := range e.replicas {
		if !r.isLive() || r.held == nil {
			continue
		}
		if logend.Check(r.held.GetLogEnd()) != nil {
			return -1
		}
		end := proto.CloneOf(r.held.GetLogEnd())
		end.Unusable = false
		logs = append(logs, logend.Log{Broker: image.BrokerID(r.broker), Member: slices.Contains(e.state.GetLastKnownElr(), r.broker), LogEnd: end})
	}
	best, ok := logend.Best(logs)
	return slices.IndexFunc(e.replicas, func(r electableReplica) bool { return ok && r.broker == int32(best.Broker) })
}

// compareReplicas compares two logs by the leader epoch of the last record, then by the end offset. A nil replica is
// less than every other one.
func compareReplicas(x, y *brokerpb.HeldReplica) int {
	if x == nil || y == nil {
		return cmp.Compare(btoi(x != nil), btoi(y != nil))
	}
	return cmp.Or(cmp.Compare(lastEpoch(x), lastEpoch(y)), cmp.Compare(x.GetLogEndOffset(), y.GetLogEndOffset()))
}

func btoi(b bool) int {
	if b {
		return 1
	}
	return 0
}

// lastEpoch returns the leader epoch of the last record, or -1 for a log that never had a record.
func lastEpoch(h *brokerpb.HeldReplica) int32 {
	if h.LastEpoch == nil {
		return -1
	}
	return h.GetLastEpoch()
}

// annotate sets the notes that the table shows for each replica. chosen is the index of the new leader, or -1.
func (e *electable) annotate(chosen int) {
	var leader *brokerpb.HeldReplica
	if chosen >= 0 {
		leader = e.replicas[chosen].held
		e.replicas[chosen].note = cmp.Or(e.replicas[chosen].note, "shall lead")
	}
	for i := range e.replicas {
		r := &e.replicas[i]
		note := r.note
		add := func(format string, args ...any) {
			if note != "" {
				note += "; "
			}
			note += fmt.Sprintf(format, args...)
		}
		if at := slices.Index(e.state.GetLastKnownElr(), r.broker); at == 0 {
			add("last known leader")
		} else if at > 0 {
			add("in sync until its machine crashed")
		}
		if r.held.GetLogEnd().GetUnusable() {
			add("old or replaced data directory")
		}
		if n := r.held.GetLogEnd().GetDamagedEnd(); n > 0 {
			add("the last %d offsets are damaged", n)
		}
		if !r.isLive() {
			add("cannot lead")
		}
		switch {
		case r.held == nil:
			add("%s", r.why)
		case i == chosen:
		case lastEpoch(r.held) < 0:
			add("empty")
		case leader == nil:
		case compareReplicas(r.held, leader) > 0:
			add("further than broker %d", e.replicas[chosen].broker)
		case lastEpoch(r.held) < lastEpoch(leader):
			add("older leader epoch")
		case r.held.GetLogEndOffset() < leader.GetLogEndOffset():
			add("%d records less", leader.GetLogEndOffset()-r.held.GetLogEndOffset())
		default:
			add("as far")
		}
		r.note = note
	}
}

// loss returns the text that describes which records may be lost. held is the state of the new leader's log.
func (c choice) loss(held *brokerpb.HeldReplica) string {
	switch {
	case c.basis == lossNone:
		return ""
	case held != nil && held.GetLogEndOffset() == 0:
		return " (all acknowledged records are lost: its log is empty)"
	}
	switch c.basis {
	case lossLogEnd:
		return fmt.Sprintf(" (acknowledged records from offset %d on may be lost: its log ends there)", c.lossFrom)
	case lossHighWatermark:
		return fmt.Sprintf(" (acknowledged records from offset %d on may be lost: this is its high watermark, and its log, which ends at %d, has no record of the last leader epoch)",
			c.lossFrom, held.GetLogEndOffset())
	}
	return " (acknowledged records may be lost: the end of its log is unknown)"
}
