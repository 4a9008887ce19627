package settings

import (
	"strings"
	"testing"
)

func TestFindKafka(t *testing.T) {
	for _, c := range []struct {
		scope      Scope
		key, value string
		want       string // the stored key, or a part of the error
	}{
		{Topic, "preallocate", "true", "preallocate"},
		{Topic, "max.decompressed.message.bytes", "1000", "max.decompressed.message.bytes"},
		{Topic, "segment.bytes", "1048576", "segment.bytes"},
		{Topic, "segment.bytes", "1048575", "from 1048576"},
		{Topic, "compression.gzip.level", "0", "must be -1 or 1"},
		{Topic, "remote.storage.enable", "true", "there is no tiered storage"},
		{Topic, "log.retention.ms", "1", `did you mean "retention.ms"`},
		{Topic, "num.io.threads", "1", "is unknown"},
		{Cluster, "log.retention.ms", "1", "retention.ms"},
		{Broker, "log.retention.ms", "1", "retention.ms"},
		{Broker, "min.insync.replicas", "1", "for all brokers, not for one"},
		{Broker, "num.io.threads", "16", "num.io.threads"},
		{Broker, "num.io.threads", "0", "from 1"},
		{Broker, "listener.name.outside.ssl.keystore.location", "/a", "listener.name.outside.ssl.keystore.location"},
		{Broker, "listener.name.outside.ssl.keystore.password", "x", "would show the secret"},
		{Broker, "listener.name.outside.plain.sasl.jaas.config", "x", "would show the secret"},
		{Broker, "ssl.keystore.key", "x", "would show the secret"},
		{Cluster, "remote.log.reader.threads", "2", "tiered storage is not supported"},
		{Broker, "cordoned.log.dirs", "*", "one log directory"},
		{Cluster, "internal.topics.flush.messages", "1", "is unknown to the brokers of Apache Kafka"},
		{Group, "share.auto.offset.reset", "by_duration:P1DT2.5S", "share.auto.offset.reset"},
		{Group, "share.auto.offset.reset", "by_duration:PT", "must be latest"},
		{Group, "consumer.session.timeout.ms", "10000", "consumer.session.timeout.ms"},
		{ClientMetrics, "match", "client_id=a.*, client_source_port=1", "match"},
		{ClientMetrics, "match", "client=a", "NAME=REGEXP"},
		{ClientMetrics, "match", "client_id=(", "NAME=REGEXP"},
	} {
		s, err := FindKafka(c.scope, c.key)
		if err == nil {
			err = s.Check(c.value)
		}
		if err == nil && s.Name != c.want || err != nil && (!strings.Contains(c.want, " ") && c.want != "NAME=REGEXP" || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s=%s: got %+v, %v; want %s", c.key, c.value, s, err, c.want)
		}
	}
}
