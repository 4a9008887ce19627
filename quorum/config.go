package quorum

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strconv"
	"time"

	"github.com/quorate/quorate/fsm"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/client"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/panics"
	"github.com/quorate/quorate/internal/security"
	"github.com/quorate/quorate/internal/security/certs"
	"github.com/quorate/quorate/internal/settings"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
	"github.com/quorate/quorate/quorum/controller"
	"github.com/quorate/quorate/quorum/raftnode"
)

// Config configures a controller node. For a directory from [Format], only DataDir, GRPCAddress and RaftAddress are
// required. Zero values are defaults.
type Config struct {
	// ClusterID, NodeID and DirectoryID identify the node. If DirectoryID is zero, the node manages its directory:
	// it reads these three and RaftBegun from the files that Format wrote, sets BeginRaft, and locks the directory while
	// it runs. A ClusterID or NodeID that is not zero must then match. Otherwise all this is the task of the caller.
	ClusterID   string
	NodeID      image.BrokerID
	DirectoryID image.UUID
	// IncarnationID is a random id that is new for each start of the node. Leave it zero.
	IncarnationID image.UUID
	// DataDir is the node's data directory. Raft's files are in its subdirectory "raft", the history in "history".
	DataDir string

	// RaftBegun and BeginRaft are used to detect the loss of all Raft files. The node calls BeginRaft after it has
	// stored its first Raft entry or snapshot. BeginRaft must record this in a file outside the subdirectory "raft" and
	// sync the file. At later starts, the caller must set RaftBegun if the file contains this record. If RaftBegun is
	// set but all Raft entries and snapshots are missing, the node does not start. If BeginRaft is nil, such a loss is
	// not detected.
	RaftBegun bool
	BeginRaft func() error

	// GRPCAddress and RaftAddress are the addresses on which the node listens. Listeners contains the advertised
	// addresses, to which other nodes connect. With a managed directory, the default is GRPCAddress and RaftAdvertised.
	GRPCAddress string
	RaftAddress string
	Listeners   []*metadatapb.Listener
	// Protection describes how the listeners of the process are protected. It is only returned by NodeStatus.
	Protection []*controllerpb.ListenerStatus
	// GRPCConnectionsMax limits the open connections of the GRPC listener. Default [client.ConnectionsMax].
	GRPCConnectionsMax int
	// RaftAdvertised is the address in the Raft configuration, to which the other controllers connect. Empty means
	// RaftAddress.
	RaftAdvertised string
	// Bootstrap contains the GRPC addresses of some controllers. This node's own address may be one of them, and is
	// the default.
	Bootstrap []string
	// TLS is used for the GRPC listener and for outgoing gRPC connections. Nil means plain text. RaftTLS is used for Raft,
	// and its default is TLS. Package quorum/security has the constructors for these and the next three fields.
	TLS, RaftTLS *certs.Store

	// Authorizer decides the rights of users. Nil means that no ACLs are enforced.
	Authorizer *security.Authorizer
	// Audit records refused and administrative requests. It may be nil.
	Audit *security.Audit
	// Panics keeps a panic in one request from ending the process. It may be nil. A managed directory implies a default.
	Panics *panics.Catcher

	// ElectionTimeout is Raft's heartbeat, election and lease timeout. Default 300 ms.
	ElectionTimeout time.Duration
	// HeartbeatInterval is the time between two heartbeats of a broker. Default 2 s.
	HeartbeatInterval time.Duration
	// SessionTimeout is the time without a heartbeat after which a broker is fenced. It must be larger than
	// HeartbeatInterval. Default 9 s.
	SessionTimeout time.Duration
	// StoreTimeout is the time after which a read or write of Raft's files that has not returned is a fatal fault. The
	// active controller steps down much earlier. Default 1 min.
	StoreTimeout time.Duration
	// ScrubInterval is the time between two checks of the snapshots, the Raft log and the history on the disk. With a
	// negative value they are checked only after a read has found damage. Default 24 h. ScrubBytesPerSecond limits the
	// reads of a check. A negative value means no limit. Default 32 MiB.
	ScrubInterval       time.Duration
	ScrubBytesPerSecond int64
	// SnapshotEntries and SnapshotBytes determine when the next snapshot is taken: after this number of log entries, or
	// after this number of bytes of log entries if that comes first. Defaults 8192 and 20 MiB.
	SnapshotEntries uint64
	SnapshotBytes   int64
	// TrailingEntries is the number of entries that stay in the log after a snapshot, for controllers and brokers that
	// are behind. Default 20000.
	TrailingEntries uint64
	// VerifyEvery determines how often the active controller checks its own decisions: once in VerifyEvery entries. For
	// each check, the controller applies the entry again and compares the resulting image with the image that it
	// computed for the decision. With the value 1, it checks every entry, as in tests. Default 1000.
	VerifyEvery int

	// LeaderRebalance enables the automatic return of leadership to preferred replicas (Kafka:
	// auto.leader.rebalance.enable). Default false.
	LeaderRebalance bool
	// ImbalanceCheckInterval is the time between two checks for partitions whose leader is not the preferred replica
	// (Kafka: leader.imbalance.check.interval.seconds). Default 5 min.
	ImbalanceCheckInterval time.Duration
	// UncleanCheckInterval is the time between two checks for partitions that have no leader although their topic
	// allows unclean elections. A change of the topic's configuration starts such elections at once, so the check
	// rarely finds any. Default 5 min, as in Kafka.
	UncleanCheckInterval time.Duration

	// HistoryRetentionTime and HistoryRetentionBytes limit the history of applied entries in the subdirectory
	// "history". Whole segments are removed when one limit is reached. A negative value disables the history. Defaults
	// 7 days and 1 GiB.
	HistoryRetentionTime  time.Duration
	HistoryRetentionBytes int64

	// Limits contains the limits of requests and decisions, and the session timeout of brokers. Defaults contains the
	// values for fields that a request omits, for example the number of partitions of a new topic. Their zero
	// fields have the values of [controller.DefaultLimits] and [controller.DefaultDefaults]. To disable a feature with the
	// level 0, start from DefaultDefaults.
	Limits   controller.Limits
	Defaults controller.Defaults

	// Settings returns the values of the node's own configuration, for DescribeConfigs. Nil means that there are none.
	Settings settings.Lookup

	// StoreFault is for tests. It is called before each read or write of a Raft store. If it returns an error, the read
	// or write fails with this error.
	StoreFault func(raftnode.StoreCall) error

	// Env provides the network, the file system and the clock. Nil means those of the operating system.
	Env *env.Env
	// Logger receives the log of the node. Nil means [slog.Default].
	Logger *slog.Logger
	// Fatal is called once if continuing could harm the cluster: if a disk fails or hangs, if the log contradicts the
	// applied state, or if this node leads Raft but cannot become the active controller. It may end the process. If it
	// returns or is nil, the node closes its listeners and connections, and Run returns the error.
	Fatal func(error)
}

// Validate sets defaults and returns an error that names the first invalid field.
func (c *Config) Validate() error {
	c.Env = env.OrOS(c.Env)
	setDefault(&c.GRPCConnectionsMax, client.ConnectionsMax)
	setDefault(&c.ElectionTimeout, 300*time.Millisecond)
	setDefault(&c.HeartbeatInterval, 2*time.Second)
	setDefault(&c.SessionTimeout, 9*time.Second)
	setDefault(&c.StoreTimeout, time.Minute)
	setDefault(&c.ScrubInterval, 24*time.Hour)
	setDefault(&c.ScrubBytesPerSecond, 32<<20)
	setDefault(&c.SnapshotEntries, 8192)
	setDefault(&c.SnapshotBytes, 20<<20)
	setDefault(&c.TrailingEntries, 20000)
	setDefault(&c.VerifyEvery, fsm.DefaultConfig().VerifyEvery)
	setDefault(&c.ImbalanceCheckInterval, 5*time.Minute)
	setDefault(&c.UncleanCheckInterval, 5*time.Minute)
	setDefault(&c.HistoryRetentionTime, 7*24*time.Hour)
	setDefault(&c.HistoryRetentionBytes, 1<<30)
	setDefault(&c.Logger, slog.Default())
	c.completeRules()
	switch {
	case c.DataDir == "":
		return errors.New("quorum: DataDir is empty; set it to a directory that quorum.Format has prepared")
	case c.ClusterID == "" && !c.managed():
		return errors.New("quorum: ClusterID is empty, but DirectoryID is set; set both or neither")
	case min(c.ElectionTimeout, c.HeartbeatInterval, c.StoreTimeout, c.ImbalanceCheckInterval, c.UncleanCheckInterval) < 0:
		return errors.New("quorum: ElectionTimeout, HeartbeatInterval, StoreTimeout, ImbalanceCheckInterval or UncleanCheckInterval is negative; 0 is the default")
	case c.SessionTimeout <= c.HeartbeatInterval:
		return fmt.Errorf("quorum: SessionTimeout %v is not larger than HeartbeatInterval %v", c.SessionTimeout, c.HeartbeatInterval)
	case c.Limits.BytesMax > settings.MetadataEntryBytesMax:
		return fmt.Errorf("quorum: Limits.BytesMax is %d, an atomic decision has to fit one entry of at most %d bytes", c.Limits.BytesMax, settings.MetadataEntryBytesMax)
	}
	return cmp.Or(c.Limits.Validate(), c.Defaults.Validate(), c.completeAddresses())
}

// managed reports whether the node reads its identity from the directory, and locks it.
func (c *Config) managed() bool { return c.DirectoryID.IsZero() }

// completeRules sets the zero fields of Limits and Defaults.
func (c *Config) completeRules() {
	limits, defaults, d := controller.DefaultLimits(), controller.DefaultDefaults(), &c.Defaults
	setDefault(&c.Limits.RecordsMax, limits.RecordsMax)
	setDefault(&c.Limits.BytesMax, limits.BytesMax)
	setDefault(&c.Limits.SessionTimeout, c.SessionTimeout)
	setDefault(&c.Limits.HeartbeatInterval, c.HeartbeatInterval)
	if d.Partitions != 0 && d.ReplicationFactor != 0 && d.MinInsyncReplicas != 0 {
		return // the value is complete, so a level of 0 is intended
	}
	setDefault(&d.Partitions, defaults.Partitions)
	setDefault(&d.ReplicationFactor, defaults.ReplicationFactor)
	setDefault(&d.MinInsyncReplicas, defaults.MinInsyncReplicas)
	setDefault(&d.EligibleLeaderReplicas, defaults.EligibleLeaderReplicas)
	setDefault(&d.GroupVersion, defaults.GroupVersion)
	setDefault(&d.TransactionVersion, defaults.TransactionVersion)
	setDefault(&d.ConsumerOffsets, defaults.ConsumerOffsets)
	setDefault(&d.TransactionState, defaults.TransactionState)
}

// completeAddresses sets Listeners and Bootstrap if they are empty.
func (c *Config) completeAddresses() error {
	if c.managed() && (c.GRPCAddress == "" || c.RaftAddress == "") {
		return errors.New("quorum: GRPCAddress or RaftAddress is empty; set both to host:port")
	}
	if c.managed() && len(c.Listeners) == 0 {
		grpc, err := advertised("GRPC", c.GRPCAddress)
		if err != nil {
			return fmt.Errorf("quorum: GRPCAddress: %w, or set Listeners", err)
		}
		raft, err := advertised("RAFT", cmp.Or(c.RaftAdvertised, c.RaftAddress))
		if err != nil {
			return fmt.Errorf("quorum: RaftAddress: %w, or set RaftAdvertised", err)
		}
		c.Listeners = []*metadatapb.Listener{grpc, raft}
	}
	if own := image.RecordAddress(c.Listeners, "GRPC"); own != "" && len(c.Bootstrap) == 0 {
		c.Bootstrap = []string{own}
	}
	return nil
}

// advertised parses an address to which other nodes must be able to connect.
func advertised(name, address string) (*metadatapb.Listener, error) {
	host, text, _ := net.SplitHostPort(address) // both are empty after an error
	port, err := strconv.ParseUint(text, 10, 16)
	if err != nil || port == 0 || host == "" || net.ParseIP(host).IsUnspecified() {
		return nil, fmt.Errorf("other nodes cannot connect to %q; use host:port with a host that they reach and a port from 1 to 65535", address)
	}
	return &metadatapb.Listener{Name: name, Host: host, Port: uint32(port)}, nil
}

func setDefault[T comparable](field *T, value T) {
	var zero T
	if *field == zero {
		*field = value
	}
}
