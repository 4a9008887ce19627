package image

import (
	"strconv"

	"github.com/quorate/quorate/fsm/record"
)

// Partition is the committed state of a partition. Callers must not change its slices.
type Partition struct {
	// Replicas are ordered by preference. The first one is the preferred leader.
	Replicas []BrokerID
	// ISR contains the in-sync replicas, in the order in which the last record listed them.
	ISR []BrokerID
	// ELR contains the eligible leader replicas. LastKnownELR contains the last known leader while the partition has no
	// ISR and no leader (KIP-966). If [Image.ComparesLogs] is true, the replicas follow that have left the ISR or the ELR
	// after a crash of their machine. They stay until the ISR has min.insync.replicas members again.
	ELR, LastKnownELR []BrokerID
	// AddingReplicas and RemovingReplicas contain the replicas that a reassignment adds and removes. A reassignment is
	// in progress if one of them is not empty (KIP-455).
	AddingReplicas, RemovingReplicas []BrokerID
	// OriginalReplicas contains the replicas from before the current reassignment. It is empty if there is no
	// reassignment.
	OriginalReplicas []BrokerID
	// Leader is [NoBroker] if there is none.
	Leader         BrokerID
	LeaderEpoch    LeaderEpoch
	PartitionEpoch PartitionEpoch
	// Recovering is set after an unclean election until the leader reports that it has recovered (KIP-704).
	Recovering bool
}

// IsReassigning reports whether a reassignment of the partition is in progress.
func (p Partition) IsReassigning() bool {
	return len(p.AddingReplicas) > 0 || len(p.RemovingReplicas) > 0
}

// PreferredLeader returns the first replica, or [NoBroker] without replicas.
func (p Partition) PreferredLeader() BrokerID {
	if len(p.Replicas) == 0 {
		return NoBroker
	}
	return p.Replicas[0]
}

// Equal reports whether p and q have the same state. Lists with the same brokers in a different order are not equal.
func (p Partition) Equal(q Partition) bool {
	return p.Leader == q.Leader && p.LeaderEpoch == q.LeaderEpoch && p.PartitionEpoch == q.PartitionEpoch &&
		p.Recovering == q.Recovering && Equal(p.Replicas, q.Replicas) && Equal(p.ISR, q.ISR) &&
		Equal(p.ELR, q.ELR) && Equal(p.LastKnownELR, q.LastKnownELR) &&
		Equal(p.AddingReplicas, q.AddingReplicas) && Equal(p.RemovingReplicas, q.RemovingReplicas) &&
		Equal(p.OriginalReplicas, q.OriginalReplicas)
}

// String returns the partition as one line in a fixed format. Except for Replicas and ISR, empty lists are omitted.
func (p Partition) String() string { return string(p.appendString(make([]byte, 0, 128))) }

func (p Partition) appendString(b []byte) []byte {
	b = append(b, "replicas="...)
	b = record.AppendIDs(b, p.Replicas)
	b = append(b, " leader="...)
	if p.Leader == NoBroker {
		b = append(b, "none"...)
	} else {
		b = strconv.AppendInt(b, int64(p.Leader), 10)
	}
	b = append(b, " isr="...)
	b = record.AppendIDs(b, p.ISR)
	b = append(b, " le="...)
	b = strconv.AppendInt(b, int64(p.LeaderEpoch), 10)
	b = append(b, " pe="...)
	b = strconv.AppendInt(b, int64(p.PartitionEpoch), 10)
	for _, l := range []struct {
		name string
		ids  []BrokerID
	}{
		{" elr=", p.ELR}, {" last-known-elr=", p.LastKnownELR}, {" adding=", p.AddingReplicas},
		{" removing=", p.RemovingReplicas}, {" original=", p.OriginalReplicas},
	} {
		if len(l.ids) > 0 {
			b = append(b, l.name...)
			b = record.AppendIDs(b, l.ids)
		}
	}
	if p.Recovering {
		b = append(b, " recovering"...)
	}
	return b
}
