package controller

import (
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/logend"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// ReportLogEnds stores the ends of a broker's logs, and elects the most complete replica of each partition whose replicas
// have now all reported (KIP-966, unclean recovery). It also records the losses that the broker has found.
//
//	STALE_BROKER_EPOCH   the broker is not registered, or has another epoch
//	UNSUPPORTED_VERSION  metadata.version is below level 3
//	POLICY_VIOLATION     more than 5,000 log ends and losses
//	INVALID_REQUEST      a topic id, the description of a log, or a range of offsets is malformed
//
// A log end is ignored if its partition does not exist, has no replica on the broker, has another leader epoch, or has a
// member in the ISR or the ELR. The log ends are a part of [Liveness] and not of the metadata log. So brokers repeat them
// until the partition has a leader.
//
// The recovery elects a leader if all of these conditions are true:
//
//   - The last leader has returned with its own data directory and its log.
//   - Every replica on a registered broker has reported. A replica outside the ISR and the ELR can have the only copy of a
//     record: it may have left the ISR after the power loss, before the controller fenced the last leader.
//   - The broker of the best log can lead. See [logend.Best] for the comparison.
//
// If the new leader lacks records below a reported high watermark, a Loss record precedes the election. The decision may
// be split between any two records.
func ReportLogEnds(v View, req *controllerpb.ReportLogEndsRequest) (Decision[*controllerpb.ReportLogEndsResponse], error) {
	var d Decision[*controllerpb.ReportLogEndsResponse]
	b, err := checkLogEnds(v.Image, req)
	if err != nil {
		return d, err
	}
	reported := make(map[image.PartitionID]*controllerpb.PartitionLogEnd)
	var order []image.PartitionID
	for _, end := range req.GetPartitions() {
		id := image.PartitionID{Topic: image.TopicID(end.GetTopicId()), Partition: end.GetPartition()}
		if isCurrent(v.Image, b.ID, id, end) && reported[id] == nil {
			reported[id], order = end, append(order, id)
		}
	}
	v.Liveness = v.Liveness.withLogEnds(v.Image, b.ID, reported)
	e := newElector(v)
	for _, l := range req.GetLosses() {
		id := image.PartitionID{Topic: image.TopicID(l.GetTopicId()), Partition: l.GetPartition()}
		if p, ok := v.Image.Partition(id); ok && image.Contains(p.Replicas, b.ID) {
			epoch := max(0, min(image.LeaderEpoch(l.GetLeaderEpoch()), p.LeaderEpoch))
			d.Records = append(d.Records, e.lose(id, l.GetFirstOffset(), l.GetEndOffset(), epoch)...)
		}
	}
	for _, id := range order {
		p, _ := v.Image.Partition(id)
		d.Records = append(d.Records, e.recover(id, p)...)
	}
	if len(d.Records) > 0 {
		d.because("broker "+b.ID.String(), "reported %d log ends and %d losses", len(order), len(req.GetLosses()))
	}
	d.Liveness, d.Response = &v.Liveness, &controllerpb.ReportLogEndsResponse{}
	return d, nil
}

func checkLogEnds(im *image.Image, req *controllerpb.ReportLogEndsRequest) (image.Broker, error) {
	b, err := checkBrokerEpoch(im, req.GetBrokerId(), req.GetBrokerEpoch())
	if err != nil {
		return b, err
	}
	if level := im.Feature(image.FeatureMetadataVersion); level < image.DurabilityMetadataVersion {
		return b, refusedBy(levelNeeded(image.FeatureMetadataVersion, image.DurabilityMetadataVersion, level))
	}
	if n := len(req.GetPartitions()) + len(req.GetLosses()); n > logend.ReportMax {
		return b, controllerpb.Refuse(codePolicyViolation, "the request has %d log ends and losses, the limit is %d: split it", n, logend.ReportMax)
	}
	for i, end := range req.GetPartitions() {
		if _, err = image.UUIDFrom(end.GetTopicId()); err == nil {
			err = logend.Check(end.GetLog())
		}
		if err != nil {
			return b, controllerpb.Refuse(codeInvalidRequest, "log end %d: %v", i+1, err)
		}
	}
	for i, l := range req.GetLosses() {
		if _, err := image.UUIDFrom(l.GetTopicId()); err != nil || l.GetFirstOffset() < 0 || l.GetEndOffset() <= l.GetFirstOffset() {
			return b, controllerpb.Refuse(codeInvalidRequest, "loss %d is from offset %d up to %d: it needs a topic id of 16 bytes and at least one offset",
				i+1, l.GetFirstOffset(), l.GetEndOffset())
		}
	}
	return b, nil
}

// isCurrent reports whether a log end describes the log as it is now. A log does not change while its partition has no
// leader, and each election starts a new leader epoch.
func isCurrent(im *image.Image, broker image.BrokerID, id image.PartitionID, end *controllerpb.PartitionLogEnd) bool {
	p, ok := im.Partition(id)
	return ok && int32(p.LeaderEpoch) == end.GetLeaderEpoch() && image.Contains(p.Replicas, broker) && im.NeedsLogEnds(p)
}

// logEnds contains the log ends that the current incarnation of a broker has reported. It never changes.
type logEnds struct {
	of map[image.PartitionID]*controllerpb.PartitionLogEnd
}

// get returns the reported end of a log, or nil.
func (l *logEnds) get(id image.PartitionID) *controllerpb.PartitionLogEnd {
	if l == nil {
		return nil
	}
	return l.of[id]
}

// withLogEnds returns a copy of lv with further log ends of a broker. It drops the ends of partitions that have a leader
// again, if there are more stored ends than partitions without a leader.
func (lv Liveness) withLogEnds(im *image.Image, id image.BrokerID, reported map[image.PartitionID]*controllerpb.PartitionLogEnd) Liveness {
	state, _ := lv.HeartbeatState(id)
	changed := false
	for partition, end := range reported {
		changed = changed || !proto.Equal(end, state.logEnds.get(partition))
	}
	if !changed {
		return lv
	}
	all := make(map[image.PartitionID]*controllerpb.PartitionLogEnd, len(reported))
	if state.logEnds != nil {
		all = maps.Clone(state.logEnds.of)
	}
	if len(all) > im.LeaderlessCount() {
		maps.DeleteFunc(all, func(p image.PartitionID, end *controllerpb.PartitionLogEnd) bool { return !isCurrent(im, id, p, end) })
	}
	maps.Copy(all, reported)
	return lv.with(id, func(b *BrokerHeartbeatState) { b.logEnds = &logEnds{all} })
}

// withoutLogEnds returns a copy of lv without the log ends of a broker.
func (lv Liveness) withoutLogEnds(id image.BrokerID) Liveness {
	if state, _ := lv.HeartbeatState(id); state.logEnds == nil {
		return lv
	}
	return lv.with(id, func(b *BrokerHeartbeatState) { b.logEnds = nil })
}

// reportedLogs returns the logs that the replicas of a partition without a leader have reported. complete is set if every
// replica on a registered broker has reported. The logs of a broker that is not registered count as lost.
func (e *elector) reportedLogs(id image.PartitionID, p image.Partition) (logs []logend.Log, complete bool) {
	complete = true
	for _, broker := range p.Replicas {
		state, _ := e.liveness.HeartbeatState(broker)
		if end := state.logEnds.get(id); end != nil && end.LeaderEpoch == int32(p.LeaderEpoch) {
			logs = append(logs, logend.Log{Broker: broker, Member: image.Contains(p.LastKnownELR, broker), LogEnd: end.Log})
		} else if _, registered := e.im.Broker(broker); registered {
			complete = false
		}
	}
	return logs, complete
}

// recover returns the records of an unclean recovery, or nil if the partition needs none or must wait.
func (e *elector) recover(id image.PartitionID, p image.Partition) []*metadatapb.Record {
	if len(p.ELR) > 0 || !e.im.RecoversItself(p) {
		return nil
	}
	logs, complete := e.reportedLogs(id, p)
	if !complete || slices.ContainsFunc(logs, func(l logend.Log) bool { return l.Broker == p.LastKnownELR[0] && l.Unusable }) {
		return nil
	}
	best, ok := logend.Best(logs)
	if !ok || e.eligibility(best.Broker) != eligible {
		return nil
	}
	c := e.changePartition(id, p, metadatapb.ChangeReason_CHANGE_REASON_UNCLEAN_RECOVERY)
	c.mode, c.candidate = electUnclean, best.Broker
	record, after := c.build()
	return append(e.lostBy(id, p, after), record)
}

// lostBy returns the record of the loss that an election causes, as far as the reported logs show it. p and after are the
// partition before and after the election.
func (e *elector) lostBy(id image.PartitionID, p, after image.Partition) []*metadatapb.Record {
	logs, _ := e.reportedLogs(id, p)
	i := slices.IndexFunc(logs, func(l logend.Log) bool { return l.Broker == after.Leader })
	if i < 0 {
		return nil
	}
	first, end := logend.Loss(logs, logs[i])
	return e.lose(id, first, end, after.LeaderEpoch)
}

// bestAvailable returns the broker with the most complete log among those that have reported and can lead, or
// [image.NoBroker].
func (e *elector) bestAvailable(id image.PartitionID, p image.Partition) image.BrokerID {
	logs, _ := e.reportedLogs(id, p)
	if best, ok := logend.Best(slices.DeleteFunc(logs, func(l logend.Log) bool { return e.eligibility(l.Broker) != eligible })); ok {
		return best.Broker
	}
	return image.NoBroker
}
