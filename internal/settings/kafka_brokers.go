package settings

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// This file describes the keys that Apache Kafka's brokers read from the metadata log, as of Kafka 4.4. Older releases
// ignore the keys that they do not have. The bounds matter: a broker cannot apply a topic with a value outside them.

// kafkaOwn contains the keys that only Kafka's brokers read from the metadata log. A name that ends with a dot matches all
// keys with this prefix. Kafka checks the values of such keys itself, and ignores invalid ones.
var kafkaOwn = []struct {
	Setting
	names string
}{
	{Setting{Scope: Topic, Type: Int, Min: recordBatchHeaderBytes}, "internal.segment.bytes"},

	{Setting{Scope: Cluster | Broker, Type: Int, Min: 1}, `background.threads num.io.threads num.network.threads
		num.recovery.threads.per.data.dir num.replica.fetchers producer.id.expiration.ms`},
	{Setting{Scope: Cluster | Broker, Type: Int}, `log.cleaner.io.buffer.size log.cleaner.threads max.connection.creation.rate
		max.connections max.connections.per.ip group.consumer.assignment.interval.ms group.share.assignment.interval.ms
		group.streams.assignment.interval.ms`},
	{Setting{Scope: Cluster | Broker, Type: Int, Min: 512 << 10}, "group.coordinator.cached.buffer.max.bytes share.coordinator.cached.buffer.max.bytes"},
	{Setting{Scope: Cluster | Broker, Type: Long}, `log.cleaner.backoff.ms log.cleaner.dedupe.buffer.size
		follower.replication.throttled.rate leader.replication.throttled.rate replica.alter.log.dirs.io.max.bytes.per.second`},
	{Setting{Scope: Cluster | Broker, Type: Double}, "log.cleaner.io.buffer.load.factor log.cleaner.io.max.bytes.per.second"},
	{Setting{Scope: Cluster | Broker, Type: Boolean}, "errors.deadletterqueue.auto.create.topics.enable transaction.partition.verification.enable"},
	{Setting{Scope: Cluster | Broker, Type: List}, "metric.reporters"},
	{Setting{Scope: Cluster | Broker}, "errors.deadletterqueue.topic.name.prefix max.connections.per.ip.overrides " + listenerPrefix},
	{Setting{Scope: Broker}, "listeners listener.security.protocol.map principal.builder.class sasl. ssl."},

	{Setting{Scope: Group, Type: Int, Min: 1}, `consumer.heartbeat.interval.ms consumer.session.timeout.ms share.heartbeat.interval.ms
		share.session.timeout.ms streams.heartbeat.interval.ms streams.session.timeout.ms`},
	{Setting{Scope: Group, Type: Int}, `consumer.assignment.interval.ms share.assignment.interval.ms streams.assignment.interval.ms
		streams.initial.rebalance.delay.ms streams.num.standby.replicas`},
	{Setting{Scope: Group, Type: Int, Min: 2}, "share.delivery.count.limit"},
	{Setting{Scope: Group, Type: Int, Min: 100}, "share.partition.max.record.locks"},
	{Setting{Scope: Group, Type: Int, Min: 1000}, "share.record.lock.duration.ms"},
	{Setting{Scope: Group, Type: Boolean}, "errors.deadletterqueue.copy.record.enable share.renew.acknowledge.enable"},
	{Setting{Scope: Group, Values: []string{"read_committed", "read_uncommitted"}}, "share.isolation.level"},
	{Setting{Scope: Group, Type: offsetReset}, "share.auto.offset.reset"},
	{Setting{Scope: Group, Type: List}, "streams.rack.aware.assignment.tags"},
	{Setting{Scope: Group}, "errors.deadletterqueue.topic.name streams.assignor.name"},

	{Setting{Scope: ClientMetrics, Type: Int, Min: 100, Max: 3_600_000}, "interval.ms"},
	{Setting{Scope: ClientMetrics, Type: List}, "metrics"},
	{Setting{Scope: ClientMetrics, Type: clientMatch}, "match"},
}

// kafkaRefused contains the keys of Kafka's brokers that the metadata log must not contain. A key is refused if it begins
// or ends with one of the names.
var kafkaRefused = []struct{ why, names string }{
	{"the metadata log would show the secret to its readers; set it in the broker's file", ".password .secret sasl.jaas.config ssl.keystore.key"},
	{"tiered storage is not supported", "remote. follower.fetch.last.tiered.offset.enable"},
	{"a broker has one log directory", "cordoned.log.dirs"},
}

// kafkaSettings contains the keys of kafkaOwn and those of [Topics] with Kafka's bounds, by each name that Kafka accepts.
var kafkaSettings = func() map[string]*Setting {
	index := make(map[string]*Setting)
	for _, group := range kafkaOwn {
		for _, name := range strings.Fields(group.names) {
			s := group.Setting
			s.Name = name
			index[name] = &s
		}
	}
	for _, s := range Topics {
		if s.Has(Cluster) && s.Name != "min.insync.replicas" && s.Name != "unclean.leader.election.enable" { // controllers use these two
			s.Scope |= Broker
		}
		if s.Name != "remote.storage.enable" {
			s.Class, s.Why = Used, ""
		}
		switch s.Name {
		case "compression.gzip.level":
			s.Type, s.Values = String, strings.Fields("-1 1 2 3 4 5 6 7 8 9")
		case "max.decompressed.message.bytes":
			s.Min, s.Max = 1, 2147483639
		case "max.message.bytes":
			s.Min, s.Max = 0, 0
		case "segment.bytes":
			s.Min = 1 << 20
		}
		index[s.Name], index[s.KafkaName()] = &s, &s
	}
	return index
}()

// FindKafka returns the description of a key that Apache Kafka's brokers read from the metadata log. Its Name is the key
// in the log. The error explains why the key cannot be set in the scope.
func FindKafka(scope Scope, name string) (*Setting, error) {
	s := kafkaSettings[name]
	if s != nil && s.Has(scope) && (name == s.Name || scope != Topic) {
		return s, nil
	}
	for _, refused := range kafkaRefused {
		if scope&(Cluster|Broker) != 0 && slices.ContainsFunc(strings.Fields(refused.names), func(part string) bool {
			return strings.HasPrefix(name, part) || strings.HasSuffix(name, part)
		}) {
			return nil, fmt.Errorf("config %q cannot be set: %s", name, refused.why)
		}
	}
	for i := range min(len(name), comparedMax) {
		if prefix := kafkaSettings[name[:i+1]]; name[i] == '.' && prefix != nil && prefix.Has(scope) {
			return &Setting{Name: name, Scope: prefix.Scope}, nil
		}
	}
	if s != nil && s.Has(scope) {
		return nil, fmt.Errorf("topic config %q is unknown; did you mean %q?", name, s.Name)
	}
	if s != nil && scope == Broker && s.Has(Cluster) {
		return nil, fmt.Errorf("%s is set for a topic or for all brokers, not for one", name)
	}
	var known []string
	for _, s := range InKafka(scope) {
		known = append(known, s.Name)
	}
	advice := "check the name, or set it in the broker's file"
	if nearest := NearestOf(name, known, len(name)/3+1); nearest != "" {
		advice = fmt.Sprintf("did you mean %q?", nearest)
	}
	return nil, fmt.Errorf("config %q is unknown to the brokers of Apache Kafka, or they cannot change it here while they run; %s", name, advice)
}

// InKafka returns the settings that [FindKafka] finds in a scope, ordered by name. It omits those of listeners.
func InKafka(scope Scope) []*Setting {
	list := slices.SortedFunc(maps.Values(kafkaSettings), func(a, b *Setting) int { return cmp.Compare(a.Name, b.Name) })
	return slices.DeleteFunc(slices.Compact(list), func(s *Setting) bool { return !s.Has(scope) || strings.HasSuffix(s.Name, ".") })
}

// offsetResets matches the values of share.auto.offset.reset. The duration has the format of ISO 8601.
var offsetResets = regexp.MustCompile(`^(latest|earliest|by_duration:P(\d{1,9}D|(\d{1,9}D)?T(\d{1,9}H(\d{1,9}M)?(\d{1,9}(\.\d{1,9})?S)?|\d{1,9}M(\d{1,9}(\.\d{1,9})?S)?|\d{1,9}(\.\d{1,9})?S)))$`)

// clientSelectors are the properties of a client that a subscription to metrics can match (KIP-714).
var clientSelectors = strings.Fields("client_id client_instance_id client_software_name client_software_version client_source_address client_source_port")

// checkKafkaType checks a value of a type that only Kafka's keys have.
func checkKafkaType(t Type, value string) error {
	if t == offsetReset && !offsetResets.MatchString(value) {
		return errors.New("must be latest, earliest, or by_duration:PnDTnHnMn.nS")
	}
	for item := range strings.SplitSeq(value, ",") {
		if t != clientMatch || value == "" {
			break
		}
		selector, pattern, ok := strings.Cut(item, "=")
		if _, err := regexp.Compile(pattern); !ok || err != nil || !slices.Contains(clientSelectors, strings.TrimSpace(selector)) {
			return fmt.Errorf("must be a list of NAME=REGEXP with the names %s", strings.Join(clientSelectors, ", "))
		}
	}
	return nil
}
