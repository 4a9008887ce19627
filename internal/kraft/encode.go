package kraft

import (
	"crypto/sha256"
	"math"
	"slices"

	"github.com/quorate/quorate/fsm/image"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// AppendRecord appends the value of the Kafka record that corresponds to r. It appends a NoOp record if r is nil, or if
// Kafka has no such record.
func AppendRecord(dst []byte, level int32, r *metadatapb.Record) []byte {
	if w := writer(dst).record(level, r); w != nil {
		return w
	}
	return writer(dst).begin(TypeNoOp, 0).tagged()
}

func (w writer) begin(t Type, version uint64) writer {
	return w.uvarint(frameVersion).uvarint(uint64(t)).uvarint(version)
}

// record returns nil if Kafka has no such record.
func (w writer) record(level int32, r *metadatapb.Record) writer {
	switch k := r.GetKind().(type) {
	case *metadatapb.Record_Partition:
		return w.partition(level, k.Partition)
	case *metadatapb.Record_PartitionChange:
		return w.partitionChange(level, k.PartitionChange)
	case *metadatapb.Record_RegisterBroker:
		return w.registerBroker(level, k.RegisterBroker)
	case *metadatapb.Record_BrokerRegistrationChange:
		return w.brokerChange(k.BrokerRegistrationChange)
	case *metadatapb.Record_UnregisterBroker:
		return w.begin(TypeUnregisterBroker, 0).int32(k.UnregisterBroker.BrokerId).int64(k.UnregisterBroker.BrokerEpoch).tagged()
	case *metadatapb.Record_Topic:
		return w.begin(TypeTopic, 0).string(k.Topic.Name).uuid(k.Topic.TopicId).tagged()
	case *metadatapb.Record_RemoveTopic:
		return w.begin(TypeRemoveTopic, 0).uuid(k.RemoveTopic.TopicId).tagged()
	case *metadatapb.Record_Config:
		c := k.Config
		if key, ok := KafkaKey(c); ok {
			return w.begin(TypeConfig, 0).int8(int32(c.ResourceType)).string(c.ResourceName).string(key).nullable(c.Value).tagged()
		}
	case *metadatapb.Record_FeatureLevel:
		if name, ok := image.FeatureToKafka(k.FeatureLevel.Name); ok {
			return w.begin(TypeFeatureLevel, 0).string(name).int16(k.FeatureLevel.Level).tagged()
		}
	case *metadatapb.Record_ProducerIds:
		p := k.ProducerIds
		return w.begin(TypeProducerIDs, 0).int32(p.BrokerId).int64(p.BrokerEpoch).int64(p.NextProducerId).tagged()
	case *metadatapb.Record_Acl:
		return w.begin(TypeACL, 0).uuid(aclID(k.Acl)).acl(k.Acl).tagged()
	case *metadatapb.Record_RemoveAcl:
		return w.begin(TypeRemoveACL, 0).uuid(aclID(k.RemoveAcl.Acl)).tagged()
	case *metadatapb.Record_ScramCredential:
		c := k.ScramCredential
		w = w.begin(TypeScramCredential, 0).string(c.User).int8(int32(c.Mechanism))
		return w.bytes(c.Salt).bytes(c.StoredKey).bytes(c.ServerKey).int32(c.Iterations).tagged()
	case *metadatapb.Record_RemoveScramCredential:
		c := k.RemoveScramCredential
		return w.begin(TypeRemoveScramCredential, 0).string(c.User).int8(int32(c.Mechanism)).tagged()
	case *metadatapb.Record_ClientQuota:
		q := k.ClientQuota
		w = w.begin(TypeClientQuota, 0).length(len(q.Entity))
		for _, part := range q.Entity {
			w = w.string(part.Type).nullable(part.Name).tagged()
		}
		return w.string(q.Key).int64(int64(math.Float64bits(q.GetValue()))).bool(q.Value == nil).tagged()
	}
	return nil
}

func (w writer) acl(a *metadatapb.Acl) writer {
	w = w.int8(int32(a.GetResourceType())).string(a.GetResourceName()).int8(int32(a.GetPatternType()))
	return w.string(a.GetPrincipal()).string(a.GetHost()).int8(int32(a.GetOperation())).int8(int32(a.GetPermission()))
}

// aclID derives the id of an ACL from its content. Kafka removes an ACL by its id, and Quorate by its content.
func aclID(a *metadatapb.Acl) []byte {
	sum := sha256.Sum256(writer(nil).acl(a))
	return sum[:16]
}

func (w writer) registerBroker(level int32, b *metadatapb.RegisterBroker) writer {
	w = w.begin(TypeRegisterBroker, 1+versionAt(level, levelMigration, levelDirectories, levelCordons)).int32(b.BrokerId)
	if level >= levelMigration {
		w = w.bool(false)
	}
	listeners := slices.DeleteFunc(slices.Clone(b.Listeners), func(l *metadatapb.Listener) bool { return !image.IsClientListener(l.Name) })
	w = w.uuid(b.IncarnationId).int64(b.BrokerEpoch).length(len(listeners))
	for _, l := range listeners {
		protocol := max(slices.Index(SecurityProtocols, l.SecurityProtocol), 0)
		w = w.string(l.Name).string(l.Host).int16(int32(l.Port)).int16(int32(protocol)).tagged()
	}
	var features writer
	n := 0
	for _, f := range b.Features {
		if name, ok := image.FeatureToKafka(f.Name); ok {
			features = features.string(name).int16(f.Min).int16(f.Max).tagged()
			n++
		}
	}
	w = append(w.length(n), features...).nullable(b.Rack).bool(b.Fenced).bool(b.InControlledShutdown)
	if level < levelDirectories {
		return w.tagged()
	}
	return w.tagged(writer(nil).length(1).uuid(b.DirectoryId))
}

func (w writer) brokerChange(c *metadatapb.BrokerRegistrationChange) writer {
	var fenced, shutdown writer
	if c.GetFenced() {
		fenced = fenced.int8(1)
	} else if c.Fenced != nil {
		fenced = fenced.int8(-1)
	}
	if c.GetInControlledShutdown() {
		shutdown = shutdown.int8(1)
	}
	return w.begin(TypeBrokerChange, 1).int32(c.BrokerId).int64(c.BrokerEpoch).tagged(fenced, shutdown)
}

// directories writes the directory of each replica. Quorate's records do not contain it. For Kafka, the zero id means
// that the replica is in some online directory of its broker (KIP-858).
func (w writer) directories(replicas int) writer {
	return append(w.length(replicas), make([]byte, 16*replicas)...)
}

func leaderOf(id *int32) int32 {
	if id == nil {
		return noLeader
	}
	return *id
}

func recoveryOf(s metadatapb.LeaderRecoveryState) int32 { return max(int32(s)-1, 0) }

func (w writer) partition(level int32, p *metadatapb.Partition) writer {
	w = w.begin(TypePartition, versionAt(level, levelDirectories, levelELR)).int32(p.Partition).uuid(p.TopicId)
	w = w.ids(p.Replicas).ids(p.Isr).ids(p.RemovingReplicas).ids(p.AddingReplicas)
	w = w.int32(leaderOf(p.Leader)).int32(p.LeaderEpoch).int32(p.PartitionEpoch)
	if level >= levelDirectories {
		w = w.directories(len(p.Replicas))
	}
	var recovery, elr, lastKnown writer
	if state := recoveryOf(p.LeaderRecoveryState); state != 0 {
		recovery = recovery.int8(state)
	}
	if level >= levelELR && len(p.Elr) > 0 {
		elr = elr.ids(p.Elr)
	}
	if level >= levelELR && len(p.LastKnownElr) > 0 {
		lastKnown = lastKnown.ids(p.LastKnownElr)
	}
	return w.tagged(recovery, elr, lastKnown)
}

func (w writer) partitionChange(level int32, c *metadatapb.PartitionChange) writer {
	list := func(l *metadatapb.BrokerIds) writer {
		if l == nil {
			return nil
		}
		return writer(nil).ids(l.Ids)
	}
	var leader, recovery, elr, lastKnown, directories writer
	if c.Leader != nil {
		leader = leader.int32(leaderOf(c.Leader.Leader))
	}
	if c.LeaderRecoveryState != nil {
		recovery = recovery.int8(recoveryOf(*c.LeaderRecoveryState))
	}
	if level >= levelELR {
		elr, lastKnown = list(c.Elr), list(c.LastKnownElr)
	}
	if level >= levelDirectories && c.Replicas != nil {
		directories = directories.directories(len(c.Replicas.Ids))
	}
	w = w.begin(TypePartitionChange, versionAt(level, levelDirectories, levelELR)).int32(c.Partition).uuid(c.TopicId)
	return w.tagged(list(c.Isr), leader, list(c.Replicas), list(c.RemovingReplicas), list(c.AddingReplicas), recovery, elr, lastKnown, directories)
}
