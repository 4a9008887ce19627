package kafka

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/quorate/quorate/fsm/image"
)

const (
	// featureKRaft is Kafka's feature for a quorum whose voters can change (KIP-853). It always has level 1 here.
	featureKRaft = "kraft.version"
	// kafkaLevelDefault is shown as Kafka's metadata.version while the cluster has not finalized one. It is 4.0-IV3, the
	// level of the first release with the protocols for groups and transactions that Quorate has.
	kafkaLevelDefault = 25
	// kafkaLevelMin is the lowest metadata.version that Kafka 4 has. Lower numbers are levels of Quorate.
	kafkaLevelMin = 7
)

// supportedFeatures returns the features that Kafka's tools know, with Kafka's names and levels, ordered by name.
func supportedFeatures() []image.FeatureRange {
	out := []image.FeatureRange{{Name: featureKRaft, Min: 1, Max: 1}}
	for _, f := range slices.Concat(image.SupportedFeatures(), image.KafkaFeatures()) {
		if name, ok := image.FeatureToKafka(f.Name); ok {
			out = append(out, image.FeatureRange{Name: name, Min: f.Min, Max: f.Max})
		}
	}
	slices.SortFunc(out, func(a, b image.FeatureRange) int { return cmp.Compare(a.Name, b.Name) })
	return out
}

// finalizedFeatures is like supportedFeatures for the levels of a cluster. Each range contains one level.
func finalizedFeatures(im *image.Image) (out []image.FeatureRange) {
	levels := map[string]int32{featureKRaft: 1, image.FeatureMetadataVersion: kafkaLevelDefault}
	for name, level := range im.Features() {
		if name, ok := image.FeatureToKafka(name); ok && level > 0 {
			levels[name] = level
		}
	}
	for _, name := range slices.Sorted(maps.Keys(levels)) {
		out = append(out, image.FeatureRange{Name: name, Min: levels[name], Max: levels[name]})
	}
	return out
}

// storedFeature returns the name in the metadata log of a feature that a client updates. isSet is true if the feature is
// not stored and already has the level.
func storedFeature(im *image.Image, name string, level int32) (stored string, isSet bool, err error) {
	switch isVersion := name == image.FeatureMetadataVersion; {
	case name == "" || isVersion && level < kafkaLevelMin:
		return name, false, nil
	case name == featureKRaft && level != 1:
		return "", false, refused(kerr.InvalidUpdateVersion.Code, fmt.Sprintf("feature %s: level %d is not supported, because the voters can always change: keep level 1", name, level))
	case isVersion && !im.AdmitsKafka() && level < kafkaLevelDefault:
		return "", false, refused(kerr.InvalidUpdateVersion.Code, fmt.Sprintf("feature %s: level %d is below the current level %d: keep this level", name, level, kafkaLevelDefault))
	case name == featureKRaft, isVersion && !im.AdmitsKafka() && level == kafkaLevelDefault:
		return "", true, nil
	}
	return image.FeatureFromKafka(name), false, nil
}
