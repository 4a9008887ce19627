package controller

import (
	"strconv"

	"github.com/quorate/quorate/fsm/image"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// Activate returns the first decision after this controller has become active.
//
//   - If the log is empty, Activate creates the initial records of a new cluster, in one atomic decision. The view's
//     image contains everything that was committed before this controller became active, so the records are written
//     exactly once (KAFKA-20839).
//   - Otherwise, it completes decisions that the previous active controller has written only in part. For example,
//     after a broker was unfenced, its partitions without a leader may still need an election. After
//     min.insync.replicas was reduced, ELRs may still contain replicas that have fallen behind. Such a replica must not
//     become leader (KAFKA-16540).
//
// Other incomplete decisions need no special treatment. They concern one broker, and the broker's own record comes
// last. So the next heartbeat, registration or expired session of this broker leads to the same decision again.
func Activate(v View) (Decision[Done], error) {
	var d Decision[Done]
	if v.Image.Offset() == image.NoOffset {
		d.Atomic = true
		kafka := kafkaLevels(&v.Defaults)
		d.Records = append(bootstrap(v.Defaults), kafka...)
		d.because("cluster", "the log is empty: metadata.version %d, %s %d, min.insync.replicas %d",
			image.MetadataVersion, image.FeatureEligibleLeaderReplicas, v.Defaults.EligibleLeaderReplicas, v.Defaults.MinInsyncReplicas)
		return d, nil
	}
	e := newElector(v)
	elected := e.electLeaders(v.Image.Leaderless(), metadatapb.ChangeReason_CHANGE_REASON_ELECTION)
	if len(elected) > 0 {
		d.because("cluster", "%d partitions had no leader although a replica could lead", len(elected))
	}
	trimmed := e.trimELRs(metadatapb.ChangeReason_CHANGE_REASON_CONFIG)
	if len(trimmed) > 0 {
		d.because("cluster", "%d partitions had an ELR although their ISR is large enough", len(trimmed))
	}
	d.Records = append(elected, trimmed...)
	mine := strconv.Itoa(v.Defaults.MinInsyncReplicas)
	if value, ok := v.Image.Config(metadatapb.ResourceType_RESOURCE_TYPE_BROKER, "", configMinInsyncReplicas); ok && value != mine {
		d.because("cluster", "min.insync.replicas is %s in the metadata log and %s in this node's file: the value in the log is used", value, mine)
	}
	return d, nil
}

// trimELRs checks the partitions that have both a leader and an ELR. It clears an ELR that is no longer needed, because
// the ISR has min.insync.replicas members.
func (e *elector) trimELRs(reason metadatapb.ChangeReason) []*metadatapb.Record {
	var records []*metadatapb.Record
	for id, p := range e.im.WithELR() {
		if p.Leader == image.NoBroker {
			continue
		}
		c := e.changePartition(id, p, reason)
		if record, _ := c.build(); record != nil {
			records = append(records, record)
		}
	}
	return records
}

func bootstrap(defaults Defaults) []*metadatapb.Record {
	records := []*metadatapb.Record{featureLevel(image.FeatureMetadataVersion, image.MetadataVersion)}
	if defaults.EligibleLeaderReplicas > 0 {
		records = append(records, featureLevel(image.FeatureEligibleLeaderReplicas, defaults.EligibleLeaderReplicas))
	}
	for _, f := range []*metadatapb.Record{
		featureLevel(image.FeatureGroupVersion, defaults.GroupVersion), featureLevel(image.FeatureTransactionVersion, defaults.TransactionVersion),
	} {
		if f.GetFeatureLevel().GetLevel() > 0 {
			records = append(records, f)
		}
	}
	value := strconv.Itoa(defaults.MinInsyncReplicas)
	return append(records, &metadatapb.Record{Kind: &metadatapb.Record_Config{Config: &metadatapb.Config{
		ResourceType: metadatapb.ResourceType_RESOURCE_TYPE_BROKER, Key: configMinInsyncReplicas, Value: &value,
	}}})
}

func featureLevel(name string, level int32) *metadatapb.Record {
	return &metadatapb.Record{Kind: &metadatapb.Record_FeatureLevel{FeatureLevel: &metadatapb.FeatureLevel{Name: name, Level: level}}}
}
