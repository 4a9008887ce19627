package controller

import (
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate/fsm/image"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// checkFeatures returns UNSUPPORTED_VERSION if a node does not support a finalized feature level.
//
//   - If the node does not declare a feature, it only supports level 0 of this feature.
//   - If a declared feature has no finalized level, the level is 0. The declared range must then start at 0. This also
//     applies to features that this controller does not know.
//   - A broker outside the default pool need not declare the features for Kafka clients (see [image.Broker.Ignores]).
func checkFeatures(im *image.Image, declared []*metadatapb.FeatureRange, pool string) error {
	if len(declared) > featuresMax {
		return controllerpb.Refuse(codeInvalidRegistration, "%d features are declared, the limit is %d", len(declared), featuresMax)
	}
	for i, f := range declared {
		if declares(declared[:i], f.GetName()) {
			return controllerpb.Refuse(codeInvalidRegistration, "feature %q is declared twice", f.GetName())
		}
		if n := len(f.GetName()); n > featureNameMax {
			return controllerpb.Refuse(codeInvalidRegistration, "the name of a feature has %d bytes, the limit is %d", n, featureNameMax)
		}
		if f.GetName() == "" || f.GetMin() < 0 || f.GetMax() < f.GetMin() {
			return controllerpb.Refuse(codeInvalidRegistration, "feature %q has the invalid range %d-%d", f.GetName(), f.GetMin(), f.GetMax())
		}
		level := im.Feature(f.GetName())
		if level == 0 && f.GetName() == image.FeatureMetadataVersion {
			continue // the log is still empty, because no controller has been active yet
		}
		if level < f.GetMin() || level > f.GetMax() {
			return controllerpb.Refuse(codeUnsupportedVersion,
				"feature %s is finalized at level %d, but the node supports %d-%d: run a release that supports it", f.GetName(), level, f.GetMin(), f.GetMax())
		}
	}
	for name, level := range im.Features() {
		if level > 0 && !declares(declared, name) && !declaring(pool, declared).Ignores(name) {
			return controllerpb.Refuse(codeUnsupportedVersion,
				"feature %s is finalized at level %d, but the node does not support it: run a release that supports it", name, level)
		}
	}
	return nil
}

func declares(declared []*metadatapb.FeatureRange, name string) bool {
	return slices.ContainsFunc(declared, func(f *metadatapb.FeatureRange) bool { return f.GetName() == name })
}

// supportedBy is a group of nodes that support the same levels of a feature.
type supportedBy struct {
	what   string // a controller or a broker
	levels image.FeatureRange
	ids    []image.BrokerID
}

// knownFeatures returns the names of all features that this controller or a registered node supports, or that are
// finalized.
func knownFeatures(im *image.Image) []string {
	var names []string
	add := func(list []image.FeatureRange) {
		for _, f := range list {
			names = append(names, f.Name)
		}
	}
	add(image.SupportedFeatures())
	for c := range im.Controllers() {
		add(c.Features)
	}
	for b := range im.Brokers() {
		add(b.Features)
	}
	for name := range im.Features() {
		names = append(names, name)
	}
	slices.Sort(names)
	return slices.DeleteFunc(slices.Compact(names), func(name string) bool { return name == image.ReportsLogEnds })
}

// checkSupport returns an error if a node does not support the requested feature level. The error lists which nodes
// support which levels. checkSupport considers this controller and all registered nodes, fenced or not. It also returns
// an error if a member of the quorum has not registered, because its levels are unknown.
func checkSupport(v View, name string, level int32) error {
	own := image.RangeOf(append(image.SupportedFeatures(), image.KafkaFeatures()...), name)
	groups := []supportedBy{{what: "this controller", levels: own}}
	add := func(what string, id image.BrokerID, declared []image.FeatureRange) {
		levels := image.RangeOf(declared, name)
		for i := range groups {
			if g := &groups[i]; g.what == what && g.levels == levels {
				g.ids = append(g.ids, id)
				return
			}
		}
		groups = append(groups, supportedBy{what: what, levels: levels, ids: []image.BrokerID{id}})
	}
	for c := range v.Image.Controllers() {
		if !image.IsKafkaFeature(name) {
			add("controller", c.ID, c.Features)
		}
	}
	for b := range v.Image.Brokers() {
		if !b.Ignores(name) {
			add("broker", b.ID, b.Features)
		}
	}
	if !slices.ContainsFunc(groups, func(g supportedBy) bool { return !g.levels.Holds(level) }) {
		for _, id := range v.Members {
			if _, ok := v.Image.Controller(id); !ok {
				return fmt.Errorf("controller %v is a member of the quorum and has not registered, so it is not known what it supports: start it, or remove it", id)
			}
		}
		return nil
	}
	by := "not supported by every node"
	if !slices.ContainsFunc(groups, func(g supportedBy) bool { return g.levels.Holds(level) }) {
		by = "supported by no node"
	}
	return fmt.Errorf("level %d is %s: %s: request a level that all nodes support, or run releases that support it", level, by, supportText(groups))
}

// supportNamedMax limits how many nodes with the same supported levels are listed in an error.
const supportNamedMax = 10

func supportText(groups []supportedBy) string {
	var parts []string
	for _, g := range groups {
		who, supports := g.what, "supports"
		if len(g.ids) > 1 {
			who, supports = who+"s", "support"
		}
		var ids []string
		for _, id := range g.ids[:min(len(g.ids), supportNamedMax)] {
			ids = append(ids, id.String())
		}
		if who = strings.TrimSpace(who + " " + strings.Join(ids, ", ")); len(g.ids) > supportNamedMax {
			who += fmt.Sprintf(" and %d more", len(g.ids)-supportNamedMax)
		}
		parts = append(parts, fmt.Sprintf("%s %s %d-%d", who, supports, g.levels.Min, g.levels.Max))
	}
	return strings.Join(parts, "; ")
}

// CheckLevels returns UNSUPPORTED_VERSION if the finalized feature levels do not allow one of the records. Nodes of an
// older release could not read such a record. Every record needs level 1 of metadata.version. A record with an ELR or a
// last known ELR also needs level 1 of eligible.leader.replicas.version, and a config of a group level 1 of
// group.version. Records for security need level 2 of metadata.version. A FeatureLevel record in the list
// counts for the records after it.
func CheckLevels(im *image.Image, records []*metadatapb.Record) error {
	const first = 1
	version, elr := im.Feature(image.FeatureMetadataVersion), im.Feature(image.FeatureEligibleLeaderReplicas)
	groups := im.Feature(image.FeatureGroupVersion)
	for _, r := range records {
		f := r.GetFeatureLevel()
		switch {
		case f.GetName() == image.FeatureMetadataVersion:
			version = f.GetLevel()
		case f.GetName() == image.FeatureEligibleLeaderReplicas:
			elr = f.GetLevel()
		case f.GetName() == image.FeatureGroupVersion:
			groups = f.GetLevel()
		case version < first:
			return refusedBy(levelNeeded(image.FeatureMetadataVersion, first, version))
		case version < image.SecurityMetadataVersion && needsSecurityVersion(r):
			return refusedBy(levelNeeded(image.FeatureMetadataVersion, image.SecurityMetadataVersion, version))
		case version < image.DurabilityMetadataVersion && (r.GetReplicaDamage() != nil || image.IsKafkaFeature(f.GetName()) || needsRecovery(r) || needsPools(r)):
			return refusedBy(levelNeeded(image.FeatureMetadataVersion, image.DurabilityMetadataVersion, version))
		case elr < first && namesELR(r):
			return refusedBy(levelNeeded(image.FeatureEligibleLeaderReplicas, first, elr))
		case groups < groupConfigsLevel && r.GetConfig().GetResourceType() == metadatapb.ResourceType_RESOURCE_TYPE_GROUP && r.GetConfig().Value != nil:
			return refusedBy(levelNeeded(image.FeatureGroupVersion, groupConfigsLevel, groups))
		}
	}
	return nil
}

// groupConfigsLevel is the level of group.version from which groups can have configs.
const groupConfigsLevel = 1

func refusedBy(err *controllerpb.Error) error { return &controllerpb.RefusedError{Err: err} }

func levelNeeded(name string, needed, finalized int32) *controllerpb.Error {
	return controllerpb.NewError(codeUnsupportedVersion,
		"the change needs level %d of feature %s, which is finalized at level %d: upgrade the feature first", needed, name, finalized)
}

// needsRecovery reports whether only releases with the unclean recovery can read a record.
func needsRecovery(r *metadatapb.Record) bool {
	return r.GetLoss() != nil || r.GetLossesConfirmed() != nil || r.GetRegisterBroker().GetForeignLogs() ||
		r.GetPartitionChange().GetReason() == metadatapb.ChangeReason_CHANGE_REASON_UNCLEAN_RECOVERY
}

func namesELR(r *metadatapb.Record) bool {
	p, c := r.GetPartition(), r.GetPartitionChange()
	return len(p.GetElr())+len(p.GetLastKnownElr())+len(c.GetElr().GetIds())+len(c.GetLastKnownElr().GetIds()) > 0
}
