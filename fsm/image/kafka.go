package image

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// kafkaPrefix begins the names of the features that only Apache Kafka's brokers have. Their levels do not change how a
// record is applied. So every release with [DurabilityMetadataVersion] accepts them, and Quorate's nodes do not declare them.
const kafkaPrefix = "kafka."

// FeatureKafkaMetadataVersion contains the level of Apache Kafka's metadata.version, which has other numbers than
// [FeatureMetadataVersion]. Kafka's brokers can join a cluster in which this feature is enabled.
const FeatureKafkaMetadataVersion = kafkaPrefix + FeatureMetadataVersion

// sharedFeatures have the same name and the same levels in Quorate and in Kafka.
var sharedFeatures = []string{FeatureEligibleLeaderReplicas, FeatureGroupVersion, FeatureTransactionVersion}

// FeatureFromKafka returns the name under which the metadata log stores a feature of Kafka.
func FeatureFromKafka(name string) string {
	if slices.Contains(sharedFeatures, name) {
		return name
	}
	return kafkaPrefix + name
}

// FeatureToKafka returns Kafka's name of a feature in the metadata log. ok is false if Kafka does not have the feature.
func FeatureToKafka(name string) (_ string, ok bool) {
	if slices.Contains(sharedFeatures, name) {
		return name, true
	}
	return strings.CutPrefix(name, kafkaPrefix)
}

// IsKafkaFeature reports whether only Kafka's brokers have a feature of the metadata log.
func IsKafkaFeature(name string) bool { return strings.HasPrefix(name, kafkaPrefix) }

// kafkaReleases contains the first and the last level of metadata.version of each supported release of Kafka. The
// levels of a release have the names IV0, IV1 and so on.
var kafkaReleases = []struct {
	name        string
	first, last int32
}{{"3.9", 21, 21}, {"4.0", 22, 25}, {"4.1", 26, 27}, {"4.2", 28, 29}, {"4.3", 30, 30}, {"4.4", 31, 33}}

// KafkaFeatures returns the levels that this release can finalize for the features that only Kafka has, ordered by name.
func KafkaFeatures() []FeatureRange {
	return []FeatureRange{
		{Name: FeatureKafkaMetadataVersion, Min: kafkaReleases[0].first, Max: kafkaReleases[len(kafkaReleases)-1].last},
		{Name: kafkaPrefix + "share.version", Max: 2},
		{Name: kafkaPrefix + "streams.version", Max: 1},
	}
}

// KafkaRelease returns the level of Kafka's metadata.version for a name such as 4.4, 4.4.0 or 4.4-IV1.
func KafkaRelease(release string) (level int32, err error) {
	var known []string
	for _, r := range kafkaReleases {
		known = append(known, r.name)
		rest, ok := strings.CutPrefix(release, r.name)
		if !ok {
			continue
		}
		patch, isPatch := strings.CutPrefix(rest, ".")
		if _, err := strconv.ParseUint(patch, 10, 8); rest == "" || isPatch && err == nil {
			return r.last, nil
		}
		for level := r.first; level <= r.last; level++ {
			if rest == fmt.Sprintf("-IV%d", level-r.first) {
				return level, nil
			}
		}
	}
	return 0, fmt.Errorf("%q is not a supported release of Kafka: use %s", release, strings.Join(known, ", "))
}

// KafkaLevels returns the levels above 0 that Kafka gives a new cluster with this level of its metadata.version. The
// features have the names of the metadata log.
func KafkaLevels(level int32) map[string]int32 {
	levels := map[string]int32{FeatureKafkaMetadataVersion: level}
	for _, f := range []struct {
		name         string
		level, since int32
	}{
		{FeatureGroupVersion, 1, 22}, {FeatureTransactionVersion, 2, 24}, {FeatureEligibleLeaderReplicas, 1, 26},
		{"share.version", 1, 28}, {"streams.version", 1, 29}, {"share.version", 2, 31},
	} {
		if level >= f.since {
			levels[FeatureFromKafka(f.name)] = f.level
		}
	}
	return levels
}

// AdmitsKafka reports whether Apache Kafka's brokers can join the default pool.
func (im *Image) AdmitsKafka() bool { return im.Feature(FeatureKafkaMetadataVersion) > 0 }

// IsKafka reports whether the broker is one of Apache Kafka. Only such brokers declare [FeatureKafkaMetadataVersion].
func (b Broker) IsKafka() bool { return RangeOf(b.Features, FeatureKafkaMetadataVersion).Max > 0 }

// ExpectsKafka reports whether Kafka's rules apply to configs and internal topics. This is the case if the cluster admits
// Kafka's brokers, and no broker of the other kind is in service in the default pool.
func (im *Image) ExpectsKafka() bool {
	if !im.AdmitsKafka() {
		return false
	}
	for b := range im.DefaultPool().Brokers() {
		if !b.Fenced && !b.IsKafka() {
			return false
		}
	}
	return true
}
