package history

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// CauseText returns a sentence that explains the event to an operator. fenced contains the brokers that the same
// decision fences. leaving contains the partition's removing replicas, as they are after the event.
func CauseText(e *controllerpb.PartitionEvent, fenced, leaving []int32) string {
	s := sentence{e, fenced, leaving}
	text := s.text()
	if id := e.GetCause().GetRequestId(); id != "" {
		text += " (request " + id + ")"
	}
	return text
}

type sentence struct {
	e       *controllerpb.PartitionEvent
	fenced  []int32
	leaving []int32
}

func (s sentence) text() string {
	switch s.e.GetKind() {
	case controllerpb.PartitionEventKind_PARTITION_EVENT_KIND_CREATED:
		if s.e.GetCause().GetName() == "CreatePartitions" {
			return s.operator() + " added the partition"
		}
		return s.operator() + " created the topic"
	case controllerpb.PartitionEventKind_PARTITION_EVENT_KIND_REMOVED:
		return s.operator() + " deleted the topic"
	case controllerpb.PartitionEventKind_PARTITION_EVENT_KIND_REPLICA_DAMAGE:
		return s.damage()
	case controllerpb.PartitionEventKind_PARTITION_EVENT_KIND_LOSS:
		return s.lostRecords()
	case controllerpb.PartitionEventKind_PARTITION_EVENT_KIND_REPLICA_DELETED:
		return fmt.Sprintf("broker %d removed its data", s.new("broker").GetNumber())
	case controllerpb.PartitionEventKind_PARTITION_EVENT_KIND_REPLICA_DELETION_FAILED:
		return fmt.Sprintf("broker %d could not remove its data", s.new("broker").GetNumber())
	}
	if text, ok := s.registration(); ok {
		return text
	}
	return s.change() + s.loss()
}

// loss returns a warning if the event includes an unclean election, because records may be lost. If the unclean
// election is the reason for the event, loss returns "", because the text that s.change returns already contains the
// warning.
func (s sentence) loss() string {
	to := s.new("leaderRecoveryState")
	if s.e.GetReason() == metadatapb.ChangeReason_CHANGE_REASON_UNCLEAN_RECOVERY {
		return "" // a loss has an event of its own
	}
	if s.e.GetReason() == metadatapb.ChangeReason_CHANGE_REASON_UNCLEAN_ELECTION || to == nil || to.GetText() == recovered {
		return ""
	}
	known := s.old("lastKnownElr").GetIds().GetIds()
	if len(known) == 1 && int64(known[0]) == s.new("leader").GetNumber() {
		return "; the last known leader was elected; records that its machine had not written to disk before a crash are lost"
	}
	return "; no member of ISR or ELR could lead, the election was unclean: records may be lost"
}

// registration explains an event in which only the state of a replica changes, because its broker registered,
// unregistered, or removed data. It returns false for all other events.
func (s sentence) registration() (string, bool) {
	if s.e.GetKind() != controllerpb.PartitionEventKind_PARTITION_EVENT_KIND_REPLICA_STATE || s.e.GetReason() != metadatapb.ChangeReason_CHANGE_REASON_UNSPECIFIED {
		return "", false
	}
	switch s.e.GetCause().GetName() {
	case "RegisterBroker":
		return s.about(" registered"), true
	case "UnregisterBroker":
		return s.operator() + " unregistered " + s.about(""), true
	case "ReportDeletions":
		return s.about(" removed its data of other partitions of the topic"), true
	}
	return "", false
}

// change explains a change of the partition. The reason in the record shows what has happened. The cause of the
// decision shows which request or event led to it.
func (s sentence) change() string {
	switch s.e.GetReason() {
	case metadatapb.ChangeReason_CHANGE_REASON_LAG:
		return s.leader() + " shrank the ISR" + s.brokers(": ", s.left("isr"), " fell behind")
	case metadatapb.ChangeReason_CHANGE_REASON_CAUGHT_UP:
		return s.leader() + " expanded the ISR" + s.brokers(": ", s.joined("isr"), " caught up")
	case metadatapb.ChangeReason_CHANGE_REASON_RECOVERED:
		return s.leader() + " has recovered from an unclean election"
	case metadatapb.ChangeReason_CHANGE_REASON_SESSION:
		return s.session()
	case metadatapb.ChangeReason_CHANGE_REASON_WANT_FENCE:
		return s.about(" asked to be fenced")
	case metadatapb.ChangeReason_CHANGE_REASON_CONTROLLED_SHUTDOWN:
		return s.about("'s controlled shutdown")
	case metadatapb.ChangeReason_CHANGE_REASON_UNFENCE:
		return s.about(" is back in service")
	case metadatapb.ChangeReason_CHANGE_REASON_NEW_INCARNATION:
		return s.about(" was started again")
	case metadatapb.ChangeReason_CHANGE_REASON_LOST_LOG:
		return s.about(" lost its log, or the unsynced end of it")
	case metadatapb.ChangeReason_CHANGE_REASON_UNREGISTER:
		return s.operator() + " unregistered " + s.about("")
	case metadatapb.ChangeReason_CHANGE_REASON_ELECTION:
		return "the active controller held an election"
	case metadatapb.ChangeReason_CHANGE_REASON_PREFERRED_ELECTION:
		if s.isBackground() {
			return "leadership returned to the preferred replica automatically"
		}
		return s.operator() + " requested the preferred leader"
	case metadatapb.ChangeReason_CHANGE_REASON_UNCLEAN_ELECTION:
		if s.isBackground() {
			return "an unclean election, which the topic allows; records may be lost"
		}
		return s.operator() + " requested an unclean election; records may be lost"
	case metadatapb.ChangeReason_CHANGE_REASON_REASSIGNMENT_STARTED:
		return s.operator() + " moved the replicas" + s.target()
	case metadatapb.ChangeReason_CHANGE_REASON_REASSIGNMENT_CANCELLED:
		return s.operator() + " cancelled the move"
	case metadatapb.ChangeReason_CHANGE_REASON_REASSIGNMENT_COMPLETED:
		return s.completed()
	case metadatapb.ChangeReason_CHANGE_REASON_UNCLEAN_RECOVERY:
		return "the controller compared the logs of all replicas and elected the most complete one"
	case metadatapb.ChangeReason_CHANGE_REASON_DAMAGE:
		return "a whole replica leads instead of a damaged one"
	case metadatapb.ChangeReason_CHANGE_REASON_CONFIG:
		return s.config()
	}
	return s.plain()
}

// session returns a text with the brokers whose sessions have ended.
func (s sentence) session() string {
	switch s.e.GetCause().GetName() {
	case "ConnectionRefused":
		return s.about(" refuses connections")
	case "BrokerRestarted":
		return s.about(" was restarted")
	}
	text := s.about("'s session ended")
	if who, many := strings.CutPrefix(text, "brokers "); many {
		return "the sessions of brokers " + strings.TrimSuffix(who, "'s session ended") + " ended"
	}
	return text
}

// completed explains which event has completed a reassignment.
func (s sentence) completed() string {
	if s.e.GetCause().GetName() == "AlterPartition" {
		return s.leader() + " has the new replicas in sync: the move is complete"
	}
	if s.e.GetCause().GetName() == "AlterPartitionReassignments" {
		return s.operator() + " moved the replicas" + s.target() + ": all of them are in sync, the move is complete"
	}
	return "the move is complete (" + s.plain() + ")"
}

// config returns a text with the resource whose configuration was changed.
func (s sentence) config() string {
	if s.e.GetCause().GetName() == "ApplyConfigs" || s.e.GetCause().GetName() == "AlterConfigs" {
		return s.operator() + " changed a config that applies to the partition"
	}
	return "a config that applies to the partition changed (" + s.plain() + ")"
}

// plain returns the name of the request or event. It is used if there is no better explanation.
func (s sentence) plain() string {
	c := s.e.GetCause()
	text := c.GetName()
	if text == "" {
		text = "the cause is unknown"
	}
	if c.BrokerId != nil {
		text += " broker " + strconv.Itoa(int(c.GetBrokerId()))
	}
	return text
}

// operator returns a text with the user who has sent the request.
func (s sentence) operator() string {
	if p := s.e.GetCause().GetPrincipal(); p != "" {
		return "operator " + p
	}
	return "the controller"
}

// leader returns the sender of an AlterPartition request as text, for example "leader 3". Only partition leaders send
// such requests.
func (s sentence) leader() string {
	if c := s.e.GetCause(); c.BrokerId != nil {
		return "leader " + strconv.Itoa(int(c.GetBrokerId()))
	}
	return "the leader"
}

// isBackground reports whether the controller itself started the election, without a request.
func (s sentence) isBackground() bool {
	switch s.e.GetCause().GetName() {
	case "BalanceLeaders", "ElectUnclean", "ApplyConfigs", "AlterConfigs":
		return true
	}
	return false
}

// about returns the name of the broker that caused the event, followed by the text what, for example "broker 3
// registered". If the cause of the event contains no broker id, about uses the brokers that the event or its decision
// has changed.
func (s sentence) about(what string) string {
	if c := s.e.GetCause(); c.BrokerId != nil {
		return "broker " + strconv.Itoa(int(c.GetBrokerId())) + what
	}
	if s.e.GetKind() == controllerpb.PartitionEventKind_PARTITION_EVENT_KIND_REPLICA_STATE && len(s.e.GetReplicaStates()) == 1 {
		return "broker " + strconv.Itoa(int(s.e.GetReplicaStates()[0].GetBrokerId())) + what
	}
	gone := s.left("isr")
	for _, f := range []string{"elr", "lastKnownElr"} {
		if len(gone) == 0 {
			gone = s.left(f)
		}
	}
	if old := s.old("leader"); len(gone) == 0 && old != nil && old.GetNumber() >= 0 {
		gone = []int32{int32(old.GetNumber())}
	}
	if len(gone) == 0 && len(s.fenced) == 1 {
		gone = s.fenced
	}
	if len(gone) == 0 {
		return "a broker" + what
	}
	return s.brokers("", gone, what)
}

func (s sentence) brokers(before string, ids []int32, what string) string {
	switch len(ids) {
	case 0:
		return ""
	case 1:
		return before + "broker " + strconv.Itoa(int(ids[0])) + what
	}
	var names []string
	for _, id := range ids {
		names = append(names, strconv.Itoa(int(id)))
	}
	return before + "brokers " + strings.Join(names, ", ") + what
}

// target returns the replicas that remain after the reassignment.
func (s sentence) target() string {
	replicas := s.new("replicas")
	if replicas == nil {
		return ""
	}
	var to []string
	for _, id := range replicas.GetIds().GetIds() {
		if !slices.Contains(s.leaving, id) {
			to = append(to, strconv.Itoa(int(id)))
		}
	}
	return " to [" + strings.Join(to, ",") + "]"
}

func (s sentence) find(field string) *controllerpb.FieldChange {
	for _, c := range s.e.GetChanges() {
		if c.GetField() == field {
			return c
		}
	}
	return nil
}

func (s sentence) old(field string) *controllerpb.HistoryValue { return s.find(field).GetOld() }
func (s sentence) new(field string) *controllerpb.HistoryValue { return s.find(field).GetNew() }

// left returns the brokers that the event removed from a list of the partition, for example from the ISR. joined
// returns the brokers that the event added to the list. If the old list is unknown, both return nil.
func (s sentence) left(field string) []int32   { return missing(s.old(field), s.new(field)) }
func (s sentence) joined(field string) []int32 { return missing(s.new(field), s.old(field)) }

func missing(from, in *controllerpb.HistoryValue) []int32 {
	if from == nil || in == nil {
		return nil
	}
	var out []int32
	for _, id := range from.GetIds().GetIds() {
		if !slices.Contains(in.GetIds().GetIds(), id) {
			out = append(out, id)
		}
	}
	return out
}
