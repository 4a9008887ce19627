package settings

import "strings"

// ConvertToPEM is the advice for a keystore or truststore in one of Java's formats.
const ConvertToPEM = "convert PKCS12 with openssl pkcs12 -in FILE.p12 -nodes -out FILE.pem, and JKS first with keytool -importkeystore"

// KafkaKeys contains the configuration keys of Apache Kafka's brokers and controllers that are not in [Topics] or
// [Node], including keys that Kafka 4 has removed. Names are separated by spaces. A name that ends with a dot
// matches all keys with this prefix. If several names match a key, the longest one applies.
var KafkaKeys = []struct {
	Class      Class
	Why, Names string
}{
	{Refused, "there is no JAAS, Kerberos or plug-in; create users with quorate user create", `
		sasl. security. password.encoder. principal.builder.class`},
	{Refused, "nodes authenticate with certificates, see node.security.protocol", `sasl.mechanism.`},
	{Refused, "there are no delegation tokens", `delegation.token.`},
	{Refused, "policies and quotas would not be enforced", `
		alter.config.policy. create.topic.policy. client.quota. max.connection.creation.rate max.connections.per.ip.overrides`},
	{Refused, "references in values are not resolved", `config.providers`},
	{Refused, "keys and certificates are read from unencrypted PEM files, see ssl.keystore.location", `ssl.`},
	{Refused, "use controller.quorum.bootstrap.servers, and --initial-controllers of quorate format", `controller.quorum.voters`},
	{Refused, "use log.message.timestamp.before.max.ms and log.message.timestamp.after.max.ms", `log.message.timestamp.difference.max.ms`},

	{NoEffect, "the number of threads adapts to the load", `
		background.threads num.io.threads num.network.threads num.replica.alter.log.dirs.threads num.replica.fetchers`},
	{NoEffect, "buffers and queues have fixed limits", `
		fetch.max.bytes max.incremental.fetch.session.cache.slots max.request.partition.size.limit queued.max.
		replica.fetch. replica.socket. socket.`},
	{NoEffect, "it has a fixed value", `
		controlled.shutdown.max.retries controlled.shutdown.retry.backoff.ms
		controller.performance. controller.quorum.append.linger.ms controller.quorum.election.backoff.max.ms controller.quorum.fetch.
		controller.quorum.request.timeout.ms controller.quorum.retry.backoff.ms controller.socket.timeout.ms
		initial.broker.registration.timeout.ms internal. leader.imbalance.per.broker.percentage log.dir.failure.timeout.ms
		log.flush.offset.checkpoint.interval.ms log.flush.start.offset.checkpoint.interval.ms log.initial.task.delay.ms
		metadata.max.idle.interval.ms producer.id.expiration.check.interval.ms request.timeout.ms server.max.startup.time.ms
		unclean.leader.election.interval.ms`},
	{NoEffect, "it is 2 for a topic with 3 or more replicas, otherwise 1", `transaction.state.log.min.isr`},
	{NoEffect, "controllers are added with quorate quorum add", `controller.quorum.auto.join.enable`},
	{NoEffect, "the metadata log is kept in log.dirs and has its own limits", `
		metadata.log.dir metadata.log.max.snapshot.interval.ms metadata.log.segment.`},
	{NoEffect, "metrics are served by the HTTP listener", `auto.include.jmx.reporter kafka.metrics. metric.reporters metrics. telemetry.`},
	{NoEffect, "one partition is compacted at a time, with buffers of a fixed size", `log.cleaner.`},
	{NoEffect, "nodes connect to the GRPC and RAFT listeners of other nodes", `inter.broker.listener.name`},
	{NoEffect, "nodes are identified by role and id, not by host", `ssl.endpoint.identification.algorithm`},
	{NoEffect, "all listeners open at the same time", `early.start.listeners`},
	{NoEffect, "consumers read from leaders", `replica.selector.class`},
	{NoEffect, "it has a fixed value", `group.consumer. group.coordinator. offsets.load.buffer.size offsets.topic.compression.codec`},
	{NoEffect, "there are no share groups and no streams groups", `group.share. group.streams.`},
	{NoEffect, "there are no share groups", `errors.deadletterqueue. share.`},
	{NoEffect, "transactions have fixed limits here", `add.partitions.to.txn. transaction.`},
	{NoEffect, "there is no tiered storage", `follower.fetch.last.tiered.offset.enable remote.`},
	{NoEffect, "throttles always measure one second", `alter.log.dirs.replication.quota. replication.quota.`},
	{NoEffect, "a client may use 10 seconds of its quota at once", `controller.quota. quota.`},
	{NoEffect, "there is one data directory", `cordoned.log.dirs`},
	{NoEffect, "the purgatory removes a request as soon as it is answered", `
		delete.records.purgatory. fetch.purgatory. producer.purgatory.`},
	{NoEffect, "only released API versions and features are offered", `unstable.`},
	{NoEffect, "Kafka has removed this key", `
		advertised.host.name advertised.port broker.id.generation.enable control.plane.listener.name host.name
		inter.broker.protocol.version log.message.downconversion.enable log.message.format.version port reserved.broker.max.id
		zookeeper.`},
}

// kafkaKey returns the description of a key from [KafkaKeys]. It returns false for an unknown key.
func kafkaKey(name string) (Setting, bool) {
	if rest, ok := strings.CutPrefix(name, listenerPrefix); ok {
		_, rest, _ = strings.Cut(rest, ".")
		for _, m := range mechanisms {
			rest = strings.TrimPrefix(rest, m+".")
		}
		s, found := kafkaKey(rest)
		if !found {
			s = Setting{Class: NoEffect, Why: "settings apply to all listeners"}
		}
		s.Name = name
		return s, true
	}
	best, found := Setting{Name: name, Scope: File}, 0
	if strings.HasPrefix(name, "internal.topic") {
		return best, false // not one of Kafka's internal keys, but a misspelled internal.topics.flush.messages
	}
	for _, k := range KafkaKeys {
		for _, known := range strings.Fields(k.Names) {
			match := name == known || strings.HasSuffix(known, ".") && strings.HasPrefix(name, known)
			if match && len(known) > found {
				best.Class, best.Why, found = k.Class, k.Why, len(known)
			}
		}
	}
	return best, found > 0
}
