package lines

import (
	"fmt"
	"strings"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/fsm/record"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// Record returns a line that describes a record. It contains the names of topics instead of their ids. im must contain
// these topics.
func Record(im *image.Image, r *metadatapb.Record) string {
	switch k := r.GetKind().(type) {
	case *metadatapb.Record_RegisterBroker:
		b := k.RegisterBroker
		return fmt.Sprintf("RegisterBroker %d incarnation=%s directory=%s epoch=%d%s%s stop=%s lost=%d%s", b.BrokerId,
			ID(b.IncarnationId), ID(b.DirectoryId), b.BrokerEpoch, flag(" fenced", b.Fenced),
			flag(" shutting-down", b.InControlledShutdown), Stop(b.StopKind), b.LostReplicas, rackOf(b.Rack)+flag(" foreign-logs", b.ForeignLogs)+
				flag(" pool="+b.Pool, b.Pool != "")+flag(" probe="+b.ProbeListener, b.ProbeListener != ""))
	case *metadatapb.Record_BrokerRegistrationChange:
		c := k.BrokerRegistrationChange
		what := flag(" fenced", c.GetFenced()) + flag(" unfenced", c.Fenced != nil && !c.GetFenced()) +
			flag(" shutting-down", c.GetInControlledShutdown())
		return fmt.Sprintf("BrokerRegistrationChange %d epoch=%d%s (%s)", c.BrokerId, c.BrokerEpoch, what, reason(c.Reason))
	case *metadatapb.Record_UnregisterBroker:
		return fmt.Sprintf("UnregisterBroker %d epoch=%d", k.UnregisterBroker.BrokerId, k.UnregisterBroker.BrokerEpoch)
	case *metadatapb.Record_RegisterController:
		c := k.RegisterController
		return fmt.Sprintf("RegisterController %d incarnation=%s directory=%s", c.ControllerId, ID(c.IncarnationId), ID(c.DirectoryId))
	case *metadatapb.Record_RemovedController:
		return fmt.Sprintf("RemovedController %d directory=%s", k.RemovedController.ControllerId, ID(k.RemovedController.DirectoryId))
	case *metadatapb.Record_Topic:
		return fmt.Sprintf("Topic %s id=%s%s", k.Topic.Name, ID(k.Topic.TopicId), flag(" pool="+k.Topic.Pool, k.Topic.Pool != ""))
	case *metadatapb.Record_Partition:
		p := k.Partition
		return fmt.Sprintf("Partition %s-%d replicas=%s isr=%s leader=%s", topic(im, p.TopicId), p.Partition,
			Replicas(p.Replicas), Replicas(p.Isr), Leader(p.Leader))
	case *metadatapb.Record_PartitionChange:
		return change(im, k.PartitionChange)
	case *metadatapb.Record_ReplicaDamage:
		d, _ := image.DamageFrom(k.ReplicaDamage)
		return fmt.Sprintf("ReplicaDamage %s-%d broker=%v damaged=[%v] lost=[%v] skipped=[%v]",
			topic(im, k.ReplicaDamage.TopicId), d.Partition.Partition, d.Broker, d.Damaged, d.Lost, d.Skipped)
	case *metadatapb.Record_Loss:
		l := k.Loss
		return fmt.Sprintf("Loss %s-%d %v le=%d", topic(im, l.TopicId), l.Partition, image.Loss{First: l.FirstOffset, End: l.EndOffset}, l.LeaderEpoch)
	case *metadatapb.Record_LossesConfirmed:
		return fmt.Sprintf("LossesConfirmed %s-%d", topic(im, k.LossesConfirmed.TopicId), k.LossesConfirmed.Partition)
	case *metadatapb.Record_RemoveTopic:
		return "RemoveTopic " + topic(im, k.RemoveTopic.TopicId)
	case *metadatapb.Record_ReplicasDeleted:
		var names []string
		for _, id := range k.ReplicasDeleted.TopicIds {
			names = append(names, ID(id))
		}
		return fmt.Sprintf("ReplicasDeleted %d [%s]", k.ReplicasDeleted.BrokerId, strings.Join(names, " "))
	case *metadatapb.Record_ReplicaDeletionFailed:
		f := k.ReplicaDeletionFailed
		return fmt.Sprintf("ReplicaDeletionFailed %d %s %q", f.BrokerId, ID(f.TopicId), f.Failure)
	case *metadatapb.Record_Config:
		c := k.Config
		value := "unset"
		if c.Value != nil {
			value = fmt.Sprintf("%q", *c.Value)
		}
		return fmt.Sprintf("Config %s %q %s=%s", strings.ToLower(strings.TrimPrefix(c.ResourceType.String(), "RESOURCE_TYPE_")), c.ResourceName, c.Key, value)
	case *metadatapb.Record_FeatureLevel:
		return fmt.Sprintf("FeatureLevel %s %d", k.FeatureLevel.Name, k.FeatureLevel.Level)
	case *metadatapb.Record_LineageConfirmed:
		return fmt.Sprintf("LineageConfirmed %d", k.LineageConfirmed.Number)
	case *metadatapb.Record_ProducerIds:
		return fmt.Sprintf("ProducerIds broker=%d next=%d", k.ProducerIds.BrokerId, k.ProducerIds.NextProducerId)
	}
	return record.String(r)
}

func change(im *image.Image, c *metadatapb.PartitionChange) string {
	var b strings.Builder
	fmt.Fprintf(&b, "PartitionChange %s-%d", topic(im, c.TopicId), c.Partition)
	if c.Leader != nil {
		fmt.Fprintf(&b, " leader=%s", Leader(c.Leader.Leader))
	}
	for _, l := range []struct {
		name string
		ids  *metadatapb.BrokerIds
	}{
		{"isr", c.Isr}, {"elr", c.Elr}, {"last-known", c.LastKnownElr}, {"replicas", c.Replicas},
		{"adding", c.AddingReplicas}, {"removing", c.RemovingReplicas}, {"original", c.OriginalReplicas},
	} {
		if l.ids != nil {
			fmt.Fprintf(&b, " %s=%s", l.name, Replicas(l.ids.Ids))
		}
	}
	if c.LeaderRecoveryState != nil {
		b.WriteString(" " + strings.ToLower(Recovery(*c.LeaderRecoveryState)))
	}
	fmt.Fprintf(&b, " (%s)", reason(c.Reason))
	return b.String()
}

// Recovery returns a leader recovery state as one word, for example "RECOVERED".
func Recovery(s metadatapb.LeaderRecoveryState) string {
	return strings.TrimPrefix(s.String(), "LEADER_RECOVERY_STATE_")
}

func reason(r metadatapb.ChangeReason) string {
	return strings.ToLower(strings.ReplaceAll(strings.TrimPrefix(r.String(), "CHANGE_REASON_"), "_", "-"))
}

// Stop returns one word that describes how a process ended, for example "machine-crash".
func Stop(s metadatapb.StopKind) string {
	return strings.ToLower(strings.ReplaceAll(strings.TrimPrefix(s.String(), "STOP_KIND_"), "_", "-"))
}

func flag(name string, set bool) string {
	if set {
		return name
	}
	return ""
}

func rackOf(rack *string) string {
	if rack == nil {
		return ""
	}
	return " rack=" + *rack
}

// Leader returns the id of a leader, or "none".
func Leader(leader *int32) string {
	if leader == nil {
		return "none"
	}
	return fmt.Sprint(*leader)
}

// Replicas returns a list of broker ids in the form [1,2,3].
func Replicas(ids []int32) string { return image.FormatReplicas(image.BrokerIDs(ids)) }

// ID returns an id as text. Tests often create an id from the bytes of a name: ID returns this name. It returns other
// ids in hexadecimal.
func ID(raw []byte) string {
	text := strings.TrimRight(string(raw), "\x00")
	for _, c := range text {
		if c < ' ' || c > '~' {
			return fmt.Sprintf("%x", raw)
		}
	}
	return text
}

func topic(im *image.Image, raw []byte) string {
	if id, err := image.UUIDFrom(raw); err == nil {
		if t, ok := im.TopicByID(id); ok {
			return t.Name()
		}
	}
	return ID(raw)
}

// Broker returns a line that describes the registration of a broker.
func Broker(b image.Broker) string {
	state := "unfenced"
	if b.Fenced {
		state = "fenced"
	}
	if b.InControlledShutdown {
		state += fmt.Sprintf(" shutting-down@%d", b.ControlledShutdownOffset)
	}
	return fmt.Sprintf("broker %v %s epoch=%d registered@%d incarnation=%s", b.ID, state, b.Epoch, b.RegistrationOffset, ID(b.IncarnationID[:]))
}
