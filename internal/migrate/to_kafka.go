package migrate

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/kraft"
	"github.com/quorate/quorate/internal/settings"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// Levels of Kafka's metadata.version.
const (
	// firstKafka4 is the first level with the features that both systems share. lastKafka40 is the last level of 4.0.
	firstKafka4, lastKafka40 = 22, 25
	// addressRanges is the first level with ranges of addresses in ACLs (KIP-1276).
	addressRanges = 32
)

// toKafka returns the part of an image that Kafka can continue with, and adds the rest to the report. level is Kafka's
// metadata.version. 0 means the level in the image, or the level of Kafka 4.0 if the image has none.
func toKafka(im *image.Image, level int32, report *Report) (*image.Image, error) {
	stored := im.Feature(image.FeatureKafkaMetadataVersion)
	if level = cmp.Or(level, stored, lastKafka40); level < stored {
		report.block(image.FeatureMetadataVersion, fmt.Sprint("level ", stored), "the cluster has a higher level than --release-version: omit the flag")
	}
	if im.Lineage().IsUnconfirmed() {
		report.block("recovery", im.Lineage().String(), "Kafka would delete the logs that the recovered metadata lacks: check it, and run quorate quorum recover --confirm")
	}
	for d := range im.AllDamage() {
		report.drop("damaged.replicas", d.String(), "Kafka would serve the damaged bytes: wait for the repair, or run quorate partition skip-lost")
	}
	b := builder{delta: image.Load(), offset: im.Offset()}
	b.feature(image.FeatureMetadataVersion, image.MetadataVersion)
	for r := range im.Records() {
		if keepsInKafka(im, r, level, report) {
			b.add(r)
		}
	}
	b.feature(image.FeatureKafkaMetadataVersion, level)
	return b.seal()
}

// keepsInKafka reports whether a record of the image is exported. It adds an item if its absence matters.
func keepsInKafka(im *image.Image, r *metadatapb.Record, level int32, report *Report) bool {
	const noPools = "Kafka has no pools"
	switch k := r.Kind.(type) {
	case *metadatapb.Record_FeatureLevel:
		name, ok := image.FeatureToKafka(k.FeatureLevel.Name)
		if ok && level < firstKafka4 && name != image.FeatureMetadataVersion {
			report.block(name, fmt.Sprint("level ", k.FeatureLevel.Level), "Kafka 3.9 does not have this feature: use --release-version 4.0 or later")
		}
		return ok
	case *metadatapb.Record_RegisterBroker:
		if k.RegisterBroker.Pool != "" {
			report.drop("pools", fmt.Sprint("broker ", k.RegisterBroker.BrokerId), noPools)
		}
		return k.RegisterBroker.Pool == ""
	case *metadatapb.Record_Topic:
		if k.Topic.Pool != "" {
			report.drop("pools", "topic "+k.Topic.Name, noPools)
		}
		return k.Topic.Pool == ""
	case *metadatapb.Record_Partition:
		_, ok := im.DefaultPool().TopicByID(image.UUID(k.Partition.TopicId))
		return ok
	case *metadatapb.Record_Config:
		return keepsConfig(im, k.Config, level, report)
	case *metadatapb.Record_Acl:
		if strings.Contains(k.Acl.Host, "/") && level < addressRanges {
			report.block("address.ranges", image.ACLOf(k.Acl).String(), "ACLs with a range of addresses need --release-version 4.4: use it, or replace the ACL")
		}
		return true
	case *metadatapb.Record_ProducerIds, *metadatapb.Record_ScramCredential, *metadatapb.Record_ClientQuota:
		return true
	}
	return false
}

func keepsConfig(im *image.Image, c *metadatapb.Config, level int32, report *Report) bool {
	scope, place := scopeOf(resource{c.ResourceType, c.ResourceName})
	if _, ok := im.DefaultPool().TopicByName(c.ResourceName); scope == settings.Topic && !ok {
		return false
	}
	why := "only Quorate has this setting"
	if key, ok := kraft.KafkaKey(c); ok {
		s, err := settings.FindKafka(scope, key)
		if err == nil {
			err = s.Check(c.GetValue())
		}
		// Kafka 3.9 has accepted the values that were imported from it, and Kafka 4 has narrower limits.
		if err == nil || level < firstKafka4 {
			return true
		}
		if own, known := settings.Find(c.Key); known && strings.EqualFold(own.Default, c.GetValue()) {
			return false
		}
		why = "in Kafka, it " + err.Error()
	}
	report.drop(c.Key, place, why+"; without it, the default applies")
	return false
}
