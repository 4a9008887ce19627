package node

import (
	"github.com/quorate/quorate/broker"
	"github.com/quorate/quorate/broker/coordinator/group"
	"github.com/quorate/quorate/broker/coordinator/transaction"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/datadir"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
	"github.com/quorate/quorate/quorum"
	"github.com/quorate/quorate/quorum/controller"
)

// services creates a service for each role, in the order in which they stop.
func (o RunOptions) services(id Identity) ([]service, error) {
	directory := id.DirectoryID
	var out []service
	var b *broker.Broker
	if o.Config.Has(Broker) {
		cfg := o.Config.broker(id, directory)
		cfg.Kafka = o.kafkaConfig(o.files.kafka)
		cfg.Authorizer, cfg.Audit, cfg.Protection, cfg.Panics = o.authorizer, o.audit, o.listeners, o.Panics
		cfg.TLS = o.certificates.nodes
		cfg.Attached = o.Config.Has(Controller)
		cfg.GRPCConnectionsMax, cfg.Logs.OpenFilesMax = o.files.grpc, o.files.logFiles
		var err error
		if cfg.ClientListeners, err = o.brokerListeners(); err != nil {
			return nil, err
		}
		if b, err = broker.New(cfg, o.Env, o.Logger); err != nil {
			return nil, err
		}
		out = append(out, b)
	}
	if o.Config.Has(Controller) {
		cfg := o.Config.controller(id)
		cfg.Env, cfg.Logger, cfg.Fatal = o.Env, o.Logger, o.fatal
		cfg.GRPCConnectionsMax = o.files.grpc
		cfg.Authorizer, cfg.Audit, cfg.Protection, cfg.Panics = o.authorizer, o.audit, o.listeners, o.Panics
		cfg.TLS, cfg.RaftTLS = o.certificates.nodes, o.certificates.raft
		cfg.RaftBegun, cfg.BeginRaft = id.RaftBegun, func() error { return datadir.BeginRaft(o.Env.FS, o.Config.DataDir) }
		cfg.StoreFault = o.StoreFault
		n, err := quorum.New(cfg)
		if err != nil {
			return nil, err
		}
		if b != nil { // both roles share one GRPC server
			n.Attach(quorum.Attachment{Register: b.RegisterServices, Wait: b.WaitMetadata, Status: b.AddStatus})
		}
		out = append(out, o.withKafka(n, id))
	}
	return out, nil
}

// fatal reports a fault after which continuing could harm the cluster.
func (o RunOptions) fatal(err error) {
	o.Logger.Error("fatal", "error", err)
	if o.Fatal != nil {
		o.Fatal(err)
	}
}

func (c *Config) controller(id Identity) quorum.Config {
	grpc, _ := c.Listener(GRPCListener)
	raft, _ := c.Listener(RaftListener)
	raftAdvertised, _ := c.Advertised(RaftListener)
	v := c.Values()
	session, heartbeat := v.Duration("broker.session.timeout.ms"), v.Duration("broker.heartbeat.interval.ms")
	return quorum.Config{
		ClusterID: id.ClusterID, NodeID: id.NodeID, DirectoryID: id.DirectoryID, DataDir: c.DataDir,
		GRPCAddress: Address(grpc), RaftAddress: Address(raft), RaftAdvertised: Address(raftAdvertised),
		Listeners: listenersProto(c.controllerListeners()), Bootstrap: c.bootstrap(),
		ElectionTimeout: v.Duration("controller.quorum.election.timeout.ms"), HeartbeatInterval: heartbeat, SessionTimeout: session,
		SnapshotEntries: uint64(v.Int("metadata.log.snapshot.entries")), SnapshotBytes: v.Int("metadata.log.snapshot.bytes"),
		TrailingEntries:       uint64(v.Int("metadata.log.trailing.entries")),
		HistoryRetentionTime:  orNone(v.Duration("metadata.history.retention.ms")),
		HistoryRetentionBytes: orNone(v.Int("metadata.history.retention.bytes")),
		LeaderRebalance:       v.Bool("auto.leader.rebalance.enable"), ImbalanceCheckInterval: v.Duration("leader.imbalance.check.interval.seconds"),
		StoreTimeout:  v.Duration("metadata.log.io.timeout.ms"),
		ScrubInterval: orNone(v.Duration("log.scrub.interval.ms")), ScrubBytesPerSecond: orNone(v.Int("log.scrub.io.max.bytes.per.second")),
		Settings: c.Static,
		Limits: controller.Limits{
			RecordsMax: int(v.Int("metadata.max.records.per.batch")), BytesMax: int(v.Int("metadata.max.bytes.per.batch")),
			SessionTimeout: session, HeartbeatInterval: heartbeat,
		},
		Defaults: controller.Defaults{
			Partitions: int32(v.Int("num.partitions")), ReplicationFactor: int32(v.Int("default.replication.factor")),
			MinInsyncReplicas: int(v.Int("min.insync.replicas")), UncleanLeaderElection: v.Bool("unclean.leader.election.enable"),
			EligibleLeaderReplicas: int32(v.Int("eligible.leader.replicas.version")),
			GroupVersion:           image.GroupVersion, TransactionVersion: image.TransactionVersion, KafkaMetadataVersion: id.KafkaMetadataVersion,
			ConsumerOffsets: controller.InternalTopic{
				Partitions: int32(v.Int("offsets.topic.num.partitions")), ReplicationFactor: int32(v.Int("offsets.topic.replication.factor")),
				SegmentBytes: v.Int("offsets.topic.segment.bytes"),
			},
			TransactionState: controller.InternalTopic{
				Partitions: int32(v.Int("transaction.state.log.num.partitions")), ReplicationFactor: int32(v.Int("transaction.state.log.replication.factor")),
				SegmentBytes: v.Int("transaction.state.log.segment.bytes"),
			},
		},
	}
}

// orNone converts a configured 0 to -1. In the configuration, 0 means no history, no scrubs, no delay or no limit. In
// a struct, a negative value has this meaning, and 0 means the default. Both conventions are released.
func orNone[T ~int64](v T) T {
	if v == 0 {
		return -1
	}
	return v
}

func listenersProto(ls []image.Listener) []*metadatapb.Listener {
	out := make([]*metadatapb.Listener, 0, len(ls))
	for _, l := range ls {
		out = append(out, &metadatapb.Listener{Name: l.Name, Host: l.Host, Port: uint32(l.Port)})
	}
	return out
}

// bootstrap returns the GRPC addresses at which the node looks for controllers. A controller without configured
// addresses uses its own address.
func (c *Config) bootstrap() []string {
	if len(c.BootstrapServers) > 0 {
		return c.BootstrapServers
	}
	own, _ := c.Advertised(GRPCListener)
	return []string{Address(own)}
}

func (c *Config) broker(id Identity, directory image.UUID) broker.Config {
	grpc, _ := c.Listener(GRPCListener)
	cfg := broker.DefaultConfig()
	cfg.ClusterID, cfg.ID, cfg.DirectoryID, cfg.LogDir, cfg.Rack = id.ClusterID, id.NodeID, directory, c.DataDir, c.Rack
	cfg.GRPCAddress = Address(grpc)
	cfg.Listeners, cfg.Controllers = c.registeredListeners(), c.BootstrapServers
	v := c.Values()
	cfg.HeartbeatInterval, cfg.SessionTimeout = v.Duration("broker.heartbeat.interval.ms"), v.Duration("broker.session.timeout.ms")
	cfg.LagTimeMax = v.Duration("replica.lag.time.max.ms")
	cfg.ControlledShutdown, cfg.ControlledShutdownMaxWait = v.Bool("controlled.shutdown.enable"), v.Duration("controlled.shutdown.max.wait.ms")
	cfg.Log.ProducerAgeMax = v.Duration("producer.id.expiration.ms")
	cfg.Logs.LoadsMax = int(v.Int("num.recovery.threads.per.data.dir"))
	cfg.Logs.HighWatermarkInterval = v.Duration("replica.high.watermark.checkpoint.interval.ms")
	cfg.Logs.RetentionInterval = v.Duration("log.retention.check.interval.ms")
	cfg.Logs.CleanerInterval, cfg.Logs.CleanerKeyBytesMax = v.Duration("log.cleaner.backoff.ms"), v.Int("log.cleaner.dedupe.buffer.size")
	cfg.Logs.CleanerBytesPerSecondMax = v.Float("log.cleaner.io.max.bytes.per.second")
	cfg.Logs.ScrubInterval, cfg.Logs.ScrubBytesPerSecondMax = v.Duration("log.scrub.interval.ms"), v.Int("log.scrub.io.max.bytes.per.second")
	cfg.Kafka = c.kafka()
	cfg.OffsetsCommitTimeout = v.Duration("offsets.commit.timeout.ms")
	cfg.CoordinatorBytesMax = v.Int("coordinator.memory.max.bytes")
	cfg.Transactions = transaction.Config{TimeoutMax: v.Duration("transaction.max.timeout.ms"), Expiration: v.Duration("transactional.id.expiration.ms")}
	cfg.Groups = group.Config{
		MinSessionTimeout: v.Duration("group.min.session.timeout.ms"), MaxSessionTimeout: v.Duration("group.max.session.timeout.ms"),
		InitialRebalanceDelay: orNone(v.Duration("group.initial.rebalance.delay.ms")), MaxSize: int(v.Int("group.max.size")),
		ConsumerSessionTimeout: v.Duration("consumer.session.timeout.ms"), ConsumerHeartbeatInterval: v.Duration("consumer.heartbeat.interval.ms"),
		OffsetMetadataMax: int(v.Int("offset.metadata.max.bytes")),
		OffsetsRetention:  v.Duration("offsets.retention.minutes"), OffsetsRetentionCheckInterval: v.Duration("offsets.retention.check.interval.ms"),
	}
	cfg.Settings = c.Static
	return cfg
}
