package migrate

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/settings"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// shareStateTopic exists in a cluster of Kafka that has had a share group.
const shareStateTopic = "__share_group_state"

// clientMetrics is Kafka's type of resource for subscriptions to the metrics of clients (KIP-714).
const clientMetrics metadatapb.ResourceType = 16

// builder collects the records of a new image. It keeps the first error.
type builder struct {
	delta  *image.Delta
	offset image.MetadataOffset
	err    error
}

func (b *builder) add(r *metadatapb.Record) {
	if b.err == nil {
		b.err = b.delta.Replay(b.offset, r)
	}
}

func (b *builder) feature(name string, level int32) {
	b.add(&metadatapb.Record{Kind: &metadatapb.Record_FeatureLevel{FeatureLevel: &metadatapb.FeatureLevel{Name: name, Level: level}}})
}

func (b *builder) config(of resource, key, value string) {
	b.add(&metadatapb.Record{Kind: &metadatapb.Record_Config{Config: &metadatapb.Config{ResourceType: of.kind, ResourceName: of.name, Key: key, Value: &value}}})
}

// seal returns the image. Its chain depends on its content, so controllers with other content stop at the first entry.
func (b *builder) seal() (*image.Image, error) {
	im := b.delta.Seal(b.offset, 0)
	return im.Fork().Seal(b.offset, image.Chain(im.Fingerprint())), b.err
}

// translation turns Kafka's state into an image. It omits what Quorate cannot honour, and adds an item to the report.
type translation struct {
	builder
	from   *kafkaState
	report *Report
	// kafkaBrokers is set if the brokers stay Kafka's.
	kafkaBrokers bool
	// minISR applies if the log has no min.insync.replicas for all brokers. secret becomes the secret of the cluster.
	minISR string
	secret []byte
}

func (t *translation) image() (*image.Image, error) {
	for id := range t.from.early {
		return nil, fmt.Errorf("the log is incomplete: topic %q has no partition %d, but a later one", t.from.names[id.Topic], t.from.next[id.Topic])
	}
	if t.from.features[image.FeatureKafkaMetadataVersion] == 0 {
		return nil, errors.New("the log has no metadata.version: this controller has never been part of a running quorum")
	}
	im := t.from.image()
	t.features()
	t.checkCluster(im)
	for r := range im.Records() {
		if r.GetPendingDeletion() == nil { // Kafka has no record that ends one
			t.add(r)
		}
	}
	t.configs(im)
	t.security()
	if next := t.from.nextProducerID; next > 0 {
		t.add(&metadatapb.Record{Kind: &metadatapb.Record_ProducerIds{ProducerIds: &metadatapb.ProducerIds{NextProducerId: next}}})
	}
	return t.seal()
}

func (t *translation) features() {
	t.feature(image.FeatureMetadataVersion, image.MetadataVersion)
	supported := append(image.SupportedFeatures(), image.KafkaFeatures()...)
	for _, name := range slices.Sorted(maps.Keys(t.from.features)) {
		level, levels := t.from.features[name], image.RangeOf(supported, name)
		kafkaName, _ := image.FeatureToKafka(name)
		place, why := fmt.Sprint("level ", level), fmt.Sprintf("the levels %d to %d are supported", levels.Min, levels.Max)
		switch {
		case levels.Holds(level):
			t.feature(name, level)
			if level > 0 && image.IsKafkaFeature(name) && name != image.FeatureKafkaMetadataVersion && !t.kafkaBrokers {
				t.report.note("the feature %s keeps its level %d, but only Kafka's brokers offer it", kafkaName, level)
			}
		case level < levels.Min:
			t.report.block(kafkaName, place, why+": run Kafka 3.9 or later, and raise the level with kafka-features upgrade")
		case levels.Max > 0:
			t.report.block(kafkaName, place, why+": use a later release of Quorate")
		default:
			t.report.drop(kafkaName, place, "the feature is unknown")
		}
	}
}

func (t *translation) checkCluster(im *image.Image) {
	if t.from.migrating {
		t.report.block("zookeeper.migration", "the cluster", "the migration from ZooKeeper is not finished: finish it with Kafka 3.9")
	}
	for b := range im.Brokers() {
		place := "broker " + b.ID.String()
		switch directories := t.from.directories[int32(b.ID)]; {
		case len(directories) == 0:
			t.report.block("log.dirs", place, "the registration has no directory id: restart the broker in Kafka, or unregister it")
		case len(directories) > 1 || directories[0] != b.DirectoryID:
			t.report.block("log.dirs", place, "a broker can have only one directory: move the replicas to it, and restart the broker in Kafka with only this one")
		}
	}
	for topic := range im.Topics() {
		for i, p := range topic.Partitions() {
			if p.IsReassigning() {
				t.report.block("reassignments", fmt.Sprintf("%s-%d", topic.Name(), i), "a reassignment is in progress: let Kafka complete it, or cancel it")
			}
		}
	}
	if _, ok := im.TopicByName(shareStateTopic); ok && !t.kafkaBrokers {
		t.report.drop("share.groups", "topic "+shareStateTopic, noShareGroups)
	}
}

func (t *translation) configs(im *image.Image) {
	t.config(resource{kind: metadatapb.ResourceType_RESOURCE_TYPE_BROKER}, image.MinInsyncReplicasConfig, t.minISR)
	for _, of := range slices.SortedFunc(maps.Keys(t.from.configs), resource.compare) {
		if _, ok := im.TopicByName(of.name); !ok && of.kind == metadatapb.ResourceType_RESOURCE_TYPE_TOPIC {
			continue
		}
		scope, place := scopeOf(of)
		for _, key := range slices.Sorted(maps.Keys(t.from.configs[of])) {
			value := strings.TrimSpace(t.from.configs[of][key])
			switch name, err := storedKey(scope, key, value, t.kafkaBrokers); {
			case err == nil:
				t.config(of, name, value)
			case key == "remote.storage.enable":
				t.report.block(key, place, "there is no tiered storage, so the records in remote storage would be lost: disable it for the topic in Kafka")
			default:
				t.report.drop(key, place, err.Error()+"; without it, the default applies")
			}
		}
	}
}

// scopeOf returns the scope of the settings of a resource, and its name for a report.
func scopeOf(of resource) (settings.Scope, string) {
	switch of.kind {
	case metadatapb.ResourceType_RESOURCE_TYPE_TOPIC:
		return settings.Topic, "topic " + of.name
	case metadatapb.ResourceType_RESOURCE_TYPE_GROUP:
		return settings.Group, "group " + of.name
	case metadatapb.ResourceType_RESOURCE_TYPE_BROKER:
		if of.name == "" {
			return settings.Cluster, "all brokers"
		}
		return settings.Broker, "broker " + of.name
	case clientMetrics:
		return settings.ClientMetrics, "client metrics " + of.name
	}
	return 0, fmt.Sprintf("resource %s of type %d", of.name, of.kind)
}

// storedKey returns the name under which Quorate's log stores a setting of Kafka, or the reason why the brokers would
// not honour it. The error never contains the value, which may be a password.
func storedKey(scope settings.Scope, key, value string, kafkaBrokers bool) (string, error) {
	s, known := settings.Find(key)
	name := s.Name
	if scope == settings.Broker || scope == settings.Cluster {
		name = s.KafkaName()
	}
	switch {
	case known && name != key:
		return "", fmt.Errorf("the name of this setting in Kafka is %s", name)
	case kafkaBrokers:
		s, err := settings.FindKafka(scope, key)
		if err != nil {
			return "", err
		}
		return s.Name, s.Check(value)
	case !known:
		return "", errors.New("only Kafka's brokers have this setting")
	case s.Class == settings.NoEffect && (!s.Has(scope) || !strings.EqualFold(value, s.Default)):
		return "", fmt.Errorf("it has no effect: %s", s.Why)
	case s.Has(scope):
		return s.Name, s.Check(value)
	case s.Has(settings.Cluster):
		return "", errors.New("it can be set for all brokers, but not for one")
	}
	return "", errors.New(cmp.Or(s.Why, "it can be set only in the file of a node"))
}

func (t *translation) security() {
	entries := slices.SortedFunc(maps.Values(t.from.acls), func(a, b *metadatapb.Acl) int { return image.ACLOf(a).Compare(image.ACLOf(b)) })
	for i, a := range entries {
		switch e := image.ACLOf(a); {
		case !e.Concrete():
			t.report.drop("token.acls", e.String(), "there are no delegation tokens and no two-phase commits, and no rights for them")
		case i == 0 || e != image.ACLOf(entries[i-1]):
			t.add(&metadatapb.Record{Kind: &metadatapb.Record_Acl{Acl: a}})
		}
	}
	for _, id := range slices.Sorted(maps.Keys(t.from.tokens)) {
		t.report.drop("delegation.tokens", "token "+id, "there are no delegation tokens")
	}
	users := false
	for _, key := range slices.Sorted(maps.Keys(t.from.keyed)) {
		r := t.from.keyed[key]
		if q := r.GetClientQuota(); q != nil {
			if _, err := image.QuotaEntityOf(q.Entity); err != nil || !(*q.Value > 0) || math.IsInf(*q.Value, 0) {
				t.report.drop(q.Key, key, "a quota needs a positive value, and an ip must be an address")
				continue
			}
		}
		users = users || r.GetScramCredential() != nil
		t.add(r)
	}
	if users {
		t.add(&metadatapb.Record{Kind: &metadatapb.Record_ClusterSecret{ClusterSecret: &metadatapb.ClusterSecret{Secret: t.secret}}})
	}
}
