package controller

import (
	"maps"
	"slices"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/settings"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// The default pool can have Quorate's brokers or Apache Kafka's. The two kinds cannot replicate from each other, so the
// unfenced brokers of the pool are always of one kind (checkBrokerKind, nextState).

// kafkaELRLevel is the level of Kafka's metadata.version from which its records can contain eligible leader replicas.
const kafkaELRLevel = 23

// declaring returns a broker with the pool and the features of a registration.
func declaring(pool string, declared []*metadatapb.FeatureRange) image.Broker {
	b := image.Broker{Pool: pool}
	for _, f := range declared {
		b.Features = append(b.Features, image.FeatureRange{Name: f.GetName(), Min: f.GetMin(), Max: f.GetMax()})
	}
	return b
}

// otherKind returns an unfenced broker that cannot be in service together with b.
func otherKind(im *image.Image, b image.Broker) (image.Broker, bool) {
	for other := range im.Pool(b.Pool).Brokers() {
		if other.ID != b.ID && !other.Fenced && other.IsKafka() != b.IsKafka() {
			return other, true
		}
	}
	return image.Broker{}, false
}

func kindText(b image.Broker) string {
	if b.IsKafka() {
		return "Apache Kafka"
	}
	return "Quorate"
}

// checkBrokerKind checks that a broker of this kind can register now.
func checkBrokerKind(im *image.Image, req *controllerpb.RegisterBrokerRequest) error {
	b := declaring(req.GetPool(), req.GetFeatures())
	b.ID = image.BrokerID(req.GetBrokerId())
	if other, ok := otherKind(im, b); ok {
		// With this code, a broker repeats its request, as it does while its previous process has a session.
		return controllerpb.Refuse(codeDuplicateBrokerRegistration,
			"broker %v is a broker of %s, but broker %v of %s is in service, and the two kinds cannot share partitions: stop all brokers of the other kind first",
			b.ID, kindText(b), other.ID, kindText(other))
	}
	_, isController := im.Controller(b.ID)
	switch {
	case !b.IsKafka():
		return nil
	case !im.AdmitsKafka():
		return controllerpb.Refuse(codeUnsupportedVersion, "this cluster does not admit brokers of Apache Kafka: enable the feature %s", image.FeatureKafkaMetadataVersion)
	case b.Pool != "":
		return controllerpb.Refuse(codeInvalidRegistration, "a broker of Apache Kafka belongs to the default pool, not to %s", poolText(b.Pool))
	case isController:
		return controllerpb.Refuse(codeInvalidRegistration, "node.id %v belongs to a controller, and a broker of Apache Kafka cannot share it: use another id", b.ID)
	}
	return checkStoredConfigs(im)
}

// checkStoredConfigs refuses Kafka's brokers if the log contains a value that only Quorate's brokers accept. Such a broker
// could not open the topic.
func checkStoredConfigs(im *image.Image) error {
	check := func(kind metadatapb.ResourceType, scope settings.Scope, name, of string) error {
		for key, value := range im.Configs(kind, name) {
			if settings.IsApp(key) {
				continue
			}
			s, err := settings.FindKafka(scope, key)
			if err != nil {
				continue // Kafka does not have the key
			}
			if err := s.Check(value); err != nil {
				return controllerpb.Refuse(codeInvalidRegistration, "%s=%q of %s is invalid for a broker of Apache Kafka, where it %v: change it with `quorate config set`", key, value, of, err)
			}
		}
		return nil
	}
	for t := range im.DefaultPool().Topics() {
		if err := check(metadatapb.ResourceType_RESOURCE_TYPE_TOPIC, settings.Topic, t.Name(), "topic "+t.Name()); err != nil {
			return err
		}
	}
	return check(metadatapb.ResourceType_RESOURCE_TYPE_BROKER, settings.Cluster, "", "all brokers")
}

// checkControllerID refuses a controller with the id of a broker of Apache Kafka that is in service. The Raft client of that
// broker would end its process when the controller becomes active.
// An imported node with both roles is not refused, because its broker sends no heartbeats.
func checkControllerID(v View, id image.BrokerID) error {
	b, _ := v.Image.Broker(id)
	if state, ok := v.Liveness.HeartbeatState(id); b.IsKafka() && !b.Fenced && ok && state.MetadataOffset != image.NoOffset {
		return controllerpb.Refuse(codeInvalidRegistration, "node.id %v belongs to a broker of Apache Kafka, and a controller cannot share it: use another id", id)
	}
	return nil
}

// findConfigIn is like findConfig, but uses the keys and bounds of Apache Kafka while its brokers are expected.
func findConfigIn(im *image.Image, scope settings.Scope, name string) (*settings.Setting, error) {
	if scope == settings.ClientMetrics || len(name) <= topicNameMax && !settings.IsApp(name) && im.ExpectsKafka() {
		return settings.FindKafka(scope, name)
	}
	return findConfig(scope, name)
}

// kafkaLevels returns the records for the features that only Kafka has, in a new cluster. It reduces the other levels in d
// to those of Kafka's release.
func kafkaLevels(d *Defaults) (records []*metadatapb.Record) {
	if d.KafkaMetadataVersion == 0 {
		return nil
	}
	levels := image.KafkaLevels(d.KafkaMetadataVersion)
	d.EligibleLeaderReplicas = min(d.EligibleLeaderReplicas, levels[image.FeatureEligibleLeaderReplicas])
	d.GroupVersion = min(d.GroupVersion, levels[image.FeatureGroupVersion])
	d.TransactionVersion = min(d.TransactionVersion, levels[image.FeatureTransactionVersion])
	for _, name := range slices.Sorted(maps.Keys(levels)) {
		if image.IsKafkaFeature(name) {
			records = append(records, featureLevel(name, levels[name]))
		}
	}
	return records
}

// checkKafkaLevels checks the levels that a cluster would have after an update.
func checkKafkaLevels(im *image.Image, updates []*controllerpb.FeatureUpdate) error {
	after := func(name string) int32 {
		if i := slices.IndexFunc(updates, func(u *controllerpb.FeatureUpdate) bool { return u.GetName() == name }); i >= 0 {
			return updates[i].GetLevel()
		}
		return im.Feature(name)
	}
	for _, u := range updates {
		if own := im.Feature(image.FeatureMetadataVersion); image.IsKafkaFeature(u.GetName()) && u.GetLevel() > 0 && own < image.DurabilityMetadataVersion {
			return refusedBy(levelNeeded(image.FeatureMetadataVersion, image.DurabilityMetadataVersion, own))
		}
	}
	if level := after(image.FeatureKafkaMetadataVersion); level > 0 && level < kafkaELRLevel && after(image.FeatureEligibleLeaderReplicas) > 0 {
		return controllerpb.Refuse(codeInvalidUpdateVersion, "feature %s needs level %d of %s, not %d: request that level or a higher one",
			image.FeatureEligibleLeaderReplicas, kafkaELRLevel, image.FeatureKafkaMetadataVersion, level)
	}
	return nil
}
