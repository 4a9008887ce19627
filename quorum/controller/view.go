package controller

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/settings"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// View contains all inputs of a decision besides the request.
type View struct {
	// Image is the pending image. It contains the committed metadata and all decisions that are not committed yet.
	Image *image.Image
	// NextOffset is the metadata offset of the decision's first record.
	NextOffset image.MetadataOffset
	// Liveness contains the sessions of the brokers.
	Liveness Liveness
	Limits   Limits
	Defaults Defaults
	// Members are the controllers in Raft's configuration, with or without a vote. Only UpdateFeatures uses them.
	Members []image.BrokerID
	// ClusterID is the id that requests must contain.
	ClusterID string
	// Now is the active controller's time. Its monotonic reading is used for sessions, its time of day for records.
	Now time.Time
	// Rand is the source of randomness for placing replicas. The same seed gives the same placement.
	Rand *rand.Rand
	// NewID returns a new id for a topic if the request has none.
	NewID func() image.UUID
	// NewSecret returns unpredictable bytes for the cluster secret.
	NewSecret func() []byte
}

func (v View) lastOffset() image.MetadataOffset { return v.NextOffset - 1 }

func (v View) nowMs() int64 { return v.Now.UnixMilli() }

// Limits are the limits of requests and sessions.
type Limits struct {
	// RecordsMax is the largest number of records in one atomic decision (metadata.max.records.per.batch). When topics
	// are created, only the records of their partitions count. Default 10000.
	RecordsMax int
	// BytesMax is the largest size of one atomic decision, counted over its encoded records
	// (metadata.max.bytes.per.batch). Default 1 MiB.
	BytesMax int
	// SessionTimeout is the time without a heartbeat after which an unfenced broker is fenced
	// (broker.session.timeout.ms). It must be above HeartbeatInterval. Default 9 s.
	SessionTimeout time.Duration
	// HeartbeatInterval is the time between two heartbeats of a broker (broker.heartbeat.interval.ms). Default 2 s.
	HeartbeatInterval time.Duration
	// ACLsMax, UsersMax and QuotasMax limit what the cluster stores. 0 means 100000 ACLs, 50000 users and 100000 quotas.
	ACLsMax, UsersMax, QuotasMax int
}

// DefaultLimits returns the default values.
func DefaultLimits() Limits {
	return Limits{RecordsMax: 10000, BytesMax: settings.MetadataEntryBytesMax, SessionTimeout: 9 * time.Second, HeartbeatInterval: 2 * time.Second}
}

// Validate returns an error that names the first invalid field.
func (l Limits) Validate() error {
	switch {
	case l.RecordsMax < 1:
		return fmt.Errorf("controller: RecordsMax is %d, must be at least 1", l.RecordsMax)
	case l.BytesMax < 1:
		return fmt.Errorf("controller: BytesMax is %d, must be at least 1", l.BytesMax)
	case l.HeartbeatInterval <= 0:
		return fmt.Errorf("controller: HeartbeatInterval is %v, must be positive", l.HeartbeatInterval)
	case l.SessionTimeout <= l.HeartbeatInterval:
		return fmt.Errorf("controller: SessionTimeout %v is not larger than HeartbeatInterval %v", l.SessionTimeout, l.HeartbeatInterval)
	}
	return nil
}

// CheckAtomic returns POLICY_VIOLATION for an atomic decision that exceeds the limits of a batch.
func (l Limits) CheckAtomic(records, bytes int) error {
	if records > l.RecordsMax {
		return controllerpb.Refuse(codePolicyViolation,
			"the request needs %d records, metadata.max.records.per.batch is %d: split it", records, l.RecordsMax)
	}
	if bytes > l.BytesMax {
		return controllerpb.Refuse(codePolicyViolation,
			"the request needs %d bytes of records, metadata.max.bytes.per.batch is %d: split it", bytes, l.BytesMax)
	}
	return nil
}

// checkPartitions returns POLICY_VIOLATION if a request creates too many partitions.
func (l Limits) checkPartitions(n int) error {
	if n > l.RecordsMax {
		return controllerpb.Refuse(codePolicyViolation,
			"the request creates %d partitions, metadata.max.records.per.batch is %d: create at most that many, then add the others in further requests", n, l.RecordsMax)
	}
	return nil
}

// Defaults are values from the active controller's configuration file. They apply if a request does not contain a value
// (KIP-464).
type Defaults struct {
	// Partitions is num.partitions. Default 1.
	Partitions int32
	// ReplicationFactor is default.replication.factor. Default 1.
	ReplicationFactor int32
	// MinInsyncReplicas is min.insync.replicas. The first active controller of a new cluster writes it to the metadata
	// log. Afterwards only the value in the log counts. Default 1.
	MinInsyncReplicas int
	// UncleanLeaderElection is the value of unclean.leader.election.enable if the metadata log contains no value,
	// neither for the topic nor for all brokers. Default false.
	UncleanLeaderElection bool
	// EligibleLeaderReplicas is the level of eligible.leader.replicas.version in a new cluster, 0 or 1.
	EligibleLeaderReplicas int32
	// GroupVersion and TransactionVersion are the levels of group.version and transaction.version in a new cluster.
	GroupVersion, TransactionVersion int32
	// KafkaMetadataVersion is the level of Apache Kafka's metadata.version in a new cluster (see [image.KafkaRelease]). With 0,
	// the cluster does not admit Kafka's brokers.
	KafkaMetadataVersion int32
	// ConsumerOffsets and TransactionState are the settings of the internal topics.
	ConsumerOffsets, TransactionState InternalTopic
}

// DefaultDefaults returns the default values, with all features enabled.
func DefaultDefaults() Defaults {
	return Defaults{
		Partitions: 1, ReplicationFactor: 1, MinInsyncReplicas: 1, EligibleLeaderReplicas: 1,
		GroupVersion: image.GroupVersion, TransactionVersion: image.TransactionVersion,
		ConsumerOffsets: defaultInternalTopic(), TransactionState: defaultInternalTopic(),
	}
}

// Validate returns an error that names the first invalid field.
func (d Defaults) Validate() error {
	switch {
	case d.Partitions < 1:
		return errors.New("controller: Partitions must be at least 1")
	case d.ReplicationFactor < 1:
		return errors.New("controller: ReplicationFactor must be at least 1")
	case d.MinInsyncReplicas < 1:
		return errors.New("controller: MinInsyncReplicas must be at least 1")
	case d.EligibleLeaderReplicas < 0 || d.EligibleLeaderReplicas > 1:
		return errors.New("controller: EligibleLeaderReplicas must be 0 or 1")
	case d.KafkaMetadataVersion != 0 && !image.RangeOf(image.KafkaFeatures(), image.FeatureKafkaMetadataVersion).Holds(d.KafkaMetadataVersion):
		return fmt.Errorf("controller: KafkaMetadataVersion %d is not the level of a supported release of Kafka", d.KafkaMetadataVersion)
	}
	for _, name := range []string{image.ConsumerOffsetsTopic, image.TransactionStateTopic} {
		if err := d.internal(name).validate(); err != nil {
			return fmt.Errorf("controller: settings of %s: %w", name, err)
		}
	}
	return nil
}
