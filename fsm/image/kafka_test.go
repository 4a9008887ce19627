package image

import (
	"maps"
	"testing"

	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

func TestKafkaRelease(t *testing.T) {
	for name, want := range map[string]int32{
		"3.9": 21, "4.0": 25, "4.0-IV1": 23, "4.1.2": 27, "4.3": 30, "4.4": 33, "4.4.0": 33, "4.4-IV0": 31,
		"": 0, "4": 0, "3.8": 0, "4.5": 0, "4.41": 0, "4.4.": 0, "4.4-IV3": 0, "4.4.x": 0,
	} {
		if got, err := KafkaRelease(name); got != want || (err == nil) != (want > 0) {
			t.Errorf("KafkaRelease(%q) = %d, %v; want %d", name, got, err, want)
		}
	}
}

func TestKafkaLevels(t *testing.T) {
	for level, want := range map[int32]map[string]int32{
		21: {"kafka.metadata.version": 21},
		25: {"kafka.metadata.version": 25, "group.version": 1, "transaction.version": 2},
		33: {"kafka.metadata.version": 33, "group.version": 1, "transaction.version": 2, "eligible.leader.replicas.version": 1,
			"kafka.share.version": 2, "kafka.streams.version": 1},
	} {
		if got := KafkaLevels(level); !maps.Equal(got, want) {
			t.Errorf("KafkaLevels(%d) = %v, want %v", level, got, want)
		}
	}
}

func TestKafkaFeaturesAreSeparate(t *testing.T) {
	d := Empty().Fork()
	for i, f := range []*metadatapb.FeatureLevel{{Name: FeatureMetadataVersion, Level: 3}, {Name: FeatureFromKafka("metadata.version"), Level: 33}} {
		if err := d.Replay(MetadataOffset(i), &metadatapb.Record{Kind: &metadatapb.Record_FeatureLevel{FeatureLevel: f}}); err != nil {
			t.Fatal(err)
		}
	}
	im := d.Seal(1, 0)
	seen := map[string]int32{}
	for name, level := range im.Features() {
		if name, ok := FeatureToKafka(name); ok {
			seen[name] = level
		}
	}
	if want := map[string]int32{"metadata.version": 33}; !maps.Equal(seen, want) || !im.AdmitsKafka() || im.Feature(FeatureMetadataVersion) != 3 {
		t.Errorf("Kafka sees %v, want %v; the image is\n%v", seen, want, im)
	}
}
