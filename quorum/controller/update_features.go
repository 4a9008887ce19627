package controller

import (
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate/fsm/image"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// UpdateFeatures finalizes the feature levels in the request (KIP-584, KIP-778). If one of them is refused, none is
// finalized.
//
// Errors for the whole request:
//
//	INVALID_REQUEST         no feature, or too many; a name that is empty, too long, or occurs twice
//	INVALID_UPDATE_VERSION  a feature fails one of the following checks
//
// The features are checked in the order of the request. The checks of a feature are, in this order:
//
//   - The kind of update is known, and the level is not negative.
//   - This controller or a registered node knows the feature.
//   - This controller, all registered controllers, all members of the quorum and all registered brokers, fenced or not,
//     support the level.
//   - An upgrade does not lower the level, and a downgrade does not raise it.
//   - The level of metadata.version is not lowered, nor that of kafka.metadata.version.
//   - A safe downgrade does not remove the possible leaders of a partition (see below).
//
// A level that is already finalized is not written again (Kafka writes it). Level 0 disables the feature.
//
// Setting eligible.leader.replicas.version to 0 also empties the ELR and the last known ELR of every partition. If the
// ISR is empty, one replica of the ELR returns to it, preferably the last leader. A cluster without ELRs would have
// kept this replica as the last ISR member. All other replicas in these lists can no longer become leaders, so a safe
// downgrade is refused if this affects a partition. The change causes no unclean election. The new levels are written
// last. If only the first records were written, a repeated request writes the others.
//
// Setting group.version to 0 removes the configs of all groups, because older releases cannot read them.
func UpdateFeatures(v View, req *controllerpb.UpdateFeaturesRequest) (Decision[*controllerpb.UpdateFeaturesResponse], error) {
	var d Decision[*controllerpb.UpdateFeaturesResponse]
	if err := checkUpdateNames(req.GetUpdates()); err != nil {
		return d, err
	}
	var levels []*metadatapb.Record
	for _, u := range req.GetUpdates() {
		if err := checkUpdate(v, u); err != nil {
			return Decision[*controllerpb.UpdateFeaturesResponse]{}, err
		}
		old := v.Image.Feature(u.GetName())
		if u.GetLevel() == old {
			continue
		}
		levels = append(levels, featureLevel(u.GetName(), u.GetLevel()))
		d.because("feature "+u.GetName(), "level %d, previously %d", u.GetLevel(), old)
		if u.GetName() == image.FeatureEligibleLeaderReplicas && u.GetLevel() == 0 {
			cleared := newElector(v).withoutELR()
			d.Records = append(d.Records, cleared...)
			d.because("feature "+u.GetName(), "eligible and last known leaders were cleared in %d partitions", len(cleared))
		}
		if u.GetName() == image.FeatureGroupVersion && u.GetLevel() < groupConfigsLevel {
			removed := withoutGroupConfigs(v.Image)
			d.Records = append(d.Records, removed...)
			d.because("feature "+u.GetName(), "%d configs of groups were removed", len(removed))
		}
	}
	if err := checkKafkaLevels(v.Image, req.GetUpdates()); err != nil {
		return Decision[*controllerpb.UpdateFeaturesResponse]{}, err
	}
	records := append(d.Records, levels...)
	d.Records, d.Response = records, &controllerpb.UpdateFeaturesResponse{}
	if req.GetValidateOnly() {
		d.Records, d.Response.Records = nil, records
	}
	return d, nil
}

func checkUpdateNames(updates []*controllerpb.FeatureUpdate) error {
	if len(updates) == 0 {
		return controllerpb.Refuse(codeInvalidRequest, "no feature is named: name one and its level")
	}
	if len(updates) > featuresMax {
		return controllerpb.Refuse(codeInvalidRequest, "%d features are given, the limit is %d", len(updates), featuresMax)
	}
	for i, u := range updates {
		if n := len(u.GetName()); n == 0 || n > featureNameMax {
			return controllerpb.Refuse(codeInvalidRequest, "the name of feature %d of the request has %d characters, must have 1 to %d", i+1, n, featureNameMax)
		}
		if slices.ContainsFunc(updates[:i], func(o *controllerpb.FeatureUpdate) bool { return o.GetName() == u.GetName() }) {
			return controllerpb.Refuse(codeInvalidRequest, "feature %s occurs twice in the request: name it once", u.GetName())
		}
	}
	return nil
}

const (
	updateUpgrade         = controllerpb.FeatureUpdateType_FEATURE_UPDATE_TYPE_UPGRADE
	updateSafeDowngrade   = controllerpb.FeatureUpdateType_FEATURE_UPDATE_TYPE_SAFE_DOWNGRADE
	updateUnsafeDowngrade = controllerpb.FeatureUpdateType_FEATURE_UPDATE_TYPE_UNSAFE_DOWNGRADE
)

func checkUpdate(v View, u *controllerpb.FeatureUpdate) error {
	name, level, old := u.GetName(), u.GetLevel(), v.Image.Feature(u.GetName())
	refuse := func(format string, args ...any) error {
		return controllerpb.Refuse(codeInvalidUpdateVersion, "feature %s: "+format, append([]any{name}, args...)...)
	}
	if t := u.GetType(); t != updateUpgrade && t != updateSafeDowngrade && t != updateUnsafeDowngrade {
		return refuse("update type %d is unknown: 1 is an upgrade, 2 a safe downgrade, 3 a downgrade that may lose metadata", t)
	}
	if level < 0 {
		return refuse("level %d is below 0", level)
	}
	if known := knownFeatures(v.Image); !slices.Contains(known, name) && image.RangeOf(image.KafkaFeatures(), name).Max == 0 {
		return refuse("no node supports it: the known features are %s", strings.Join(known, ", "))
	}
	if err := checkSupport(v, name, level); err != nil {
		return refuse("%v", err)
	}
	switch upgrade := u.GetType() == updateUpgrade; {
	case upgrade && level < old:
		return refuse("level %d is below the finalized level %d: request a downgrade", level, old)
	case !upgrade && level > old:
		return refuse("level %d is above the finalized level %d: request an upgrade", level, old)
	case level < old && (name == image.FeatureMetadataVersion || name == image.FeatureKafkaMetadataVersion):
		return refuse("the log may contain records of level %d, which older releases cannot read: keep this level", old)
	}
	if name == image.FeatureEligibleLeaderReplicas && level == 0 && old > 0 && u.GetType() == updateSafeDowngrade {
		if n, first := losingCandidates(v.Image); n > 0 {
			return refuse("the downgrade removes the eligible leaders of %d partitions that have no leader, for example %s: start their brokers first, or use an unsafe downgrade", n, first)
		}
	}
	return nil
}

// losingCandidates returns the number of partitions that would lose possible leaders if eligible leader replicas were
// disabled, and the name of the first one.
func losingCandidates(im *image.Image) (n int, first string) {
	for id, p := range im.Leaderless() {
		if len(p.ISR) > 0 || len(p.ELR) == 1 || len(p.ELR)+len(p.LastKnownELR) == 0 {
			continue
		}
		n++
		if t, ok := im.TopicByID(id.Topic); ok && first == "" {
			first = fmt.Sprintf("%s-%d", t.Name(), id.Partition)
		}
	}
	return n, first
}

// withoutELR returns the records that are needed when eligible leader replicas are disabled. Every partition loses its
// ELR and its last known ELR.
func (e *elector) withoutELR() []*metadatapb.Record {
	e.elr = false
	var records []*metadatapb.Record
	clear := func(id image.PartitionID, p image.Partition) {
		c := e.changePartition(id, p, metadatapb.ChangeReason_CHANGE_REASON_FEATURE)
		c.mode = electOnline
		if len(p.ISR) == 0 {
			c.isr = lastMember(p)
		}
		if record, _ := c.build(); record != nil {
			records = append(records, record)
		}
	}
	for id, p := range e.im.Leaderless() {
		if len(p.ELR)+len(p.LastKnownELR) > 0 {
			clear(id, p)
		}
	}
	for id, p := range e.im.WithELR() {
		if p.Leader != image.NoBroker {
			clear(id, p)
		}
	}
	return records
}

// lastMember returns the replica that a cluster without ELR would have kept in the ISR: the last leader, else the first
// eligible replica.
func lastMember(p image.Partition) []image.BrokerID {
	eligible := image.Intersect(p.Replicas, p.ELR)
	if known := image.Intersect(p.LastKnownELR, eligible); len(known) > 0 {
		return known
	}
	return eligible[:min(len(eligible), 1)]
}

// withoutGroupConfigs returns the records that remove the configs of all groups.
func withoutGroupConfigs(im *image.Image) []*metadatapb.Record {
	var records []*metadatapb.Record
	for group := range im.ConfiguredGroups() {
		for key := range im.Configs(metadatapb.ResourceType_RESOURCE_TYPE_GROUP, group) {
			records = append(records, &metadatapb.Record{Kind: &metadatapb.Record_Config{Config: &metadatapb.Config{
				ResourceType: metadatapb.ResourceType_RESOURCE_TYPE_GROUP, ResourceName: group, Key: key,
			}}})
		}
	}
	return records
}
