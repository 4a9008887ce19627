package main

import (
	"encoding/base64"
	"fmt"

	"github.com/quorate/quorate/fsm/image"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// uuid returns a UUID as Kafka prints it: 22 characters in base64.
func uuid(b []byte) string { return base64.RawURLEncoding.EncodeToString(b) }

// chain returns a checksum of the metadata log (chain) as 16 hex digits.
func chain(c uint64) string { return image.Chain(c).String() }

// partitionOf converts the state of a partition from its API message to the type of package image.
func partitionOf(p *metadatapb.Partition) image.Partition {
	out := image.Partition{
		Replicas: ids(p.GetReplicas()), ISR: ids(p.GetIsr()), ELR: ids(p.GetElr()), LastKnownELR: ids(p.GetLastKnownElr()),
		AddingReplicas: ids(p.GetAddingReplicas()), RemovingReplicas: ids(p.GetRemovingReplicas()), OriginalReplicas: ids(p.GetOriginalReplicas()),
		Leader: image.NoBroker, LeaderEpoch: image.LeaderEpoch(p.GetLeaderEpoch()), PartitionEpoch: image.PartitionEpoch(p.GetPartitionEpoch()),
		Recovering: p.GetLeaderRecoveryState() == metadatapb.LeaderRecoveryState_LEADER_RECOVERY_STATE_RECOVERING,
	}
	if p.Leader != nil {
		out.Leader = image.BrokerID(p.GetLeader())
	}
	return out
}

func ids(in []int32) []image.BrokerID {
	out := make([]image.BrokerID, len(in))
	for i, id := range in {
		out[i] = image.BrokerID(id)
	}
	return out
}

// nonNil returns in, or an empty list if in is nil. JSON output then contains [] and not null.
func nonNil(in []int32) []int32 {
	if in == nil {
		return []int32{}
	}
	return in
}

// printf prints one line. Control characters are escaped.
func (a *app) printf(format string, args ...any) {
	fmt.Fprintln(a.stdout, a.printable(fmt.Sprintf(format, args...)))
}
