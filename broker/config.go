package broker

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/quorate/quorate/broker/coordinator/group"
	"github.com/quorate/quorate/broker/coordinator/transaction"
	"github.com/quorate/quorate/broker/kafka"
	"github.com/quorate/quorate/broker/log"
	"github.com/quorate/quorate/broker/sasl"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/client"
	"github.com/quorate/quorate/internal/panics"
	"github.com/quorate/quorate/internal/security"
	"github.com/quorate/quorate/internal/security/certs"
	"github.com/quorate/quorate/internal/settings"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// Config configures a Broker. Start from [DefaultConfig] and set the identity and the addresses.
type Config struct {
	// ClusterID is the id of the cluster for which the data directory was formatted.
	ClusterID string
	// ID is the broker's id (node.id).
	ID image.BrokerID
	// DirectoryID is the id that the data directory received when it was formatted.
	DirectoryID image.UUID
	// LogDir is the directory with the partition logs (log.dirs). It must exist, and the caller must hold its lock.
	LogDir string
	// Rack is the broker's rack (broker.rack), or nil.
	Rack *string

	// ClientListeners are the listeners for Kafka clients, at least one (listeners). They share the limits in Kafka.
	ClientListeners []ClientListener
	// KafkaAddress is the host:port of a further client listener. It has the name KAFKA and uses plain text.
	//
	// Deprecated: Use ClientListeners.
	KafkaAddress string
	// GRPCAddress is the address of the GRPC listener as host:port (listeners). If Attached is true, the broker opens
	// no GRPC listener, because another node in the process serves its gRPC services. See [Broker.RegisterServices].
	GRPCAddress string
	Attached    bool
	// Authorizer decides the rights of users. Nil means that no ACLs are enforced.
	Authorizer *security.Authorizer
	// Audit records refused and administrative requests. It may be nil.
	Audit *security.Audit
	// Panics keeps a panic in one request from ending the process. It may be nil.
	Panics *panics.Catcher
	// GRPCConnectionsMax limits the open connections of the GRPC listener. Default [client.ConnectionsMax].
	GRPCConnectionsMax int
	// TLS configures the GRPC listener and all outgoing connections. Nil means plain text.
	TLS *certs.Store
	// Listeners are the addresses that other nodes and clients use (advertised.listeners). They must include GRPC and
	// every client listener.
	Listeners []image.Listener
	// Protection describes how the listeners of the process are protected. It is only returned by NodeStatus.
	Protection []*controllerpb.ListenerStatus
	// Controllers are the addresses of the controllers' GRPC listeners (controller.quorum.bootstrap.servers). The
	// broker also uses the addresses of controllers in the metadata.
	Controllers []string

	// HeartbeatInterval is the time between two heartbeats of a running broker (broker.heartbeat.interval.ms). It must
	// be less than half of SessionTimeout. Default 2 s.
	HeartbeatInterval time.Duration
	// SessionTimeout is the time without a heartbeat after which the controller fences the broker
	// (broker.session.timeout.ms). Each heartbeat request times out after a third of SessionTimeout. Default 9 s.
	SessionTimeout time.Duration
	// ControlledShutdown moves leaderships to other brokers before the broker stops (controlled.shutdown.enable).
	// Default true.
	ControlledShutdown bool
	// ControlledShutdownMaxWait limits how long the broker waits until its leaderships are moved
	// (controlled.shutdown.max.wait.ms). Default 30 s.
	ControlledShutdownMaxWait time.Duration

	// LagTimeMax is the time after which a follower that has not caught up is removed from the ISR
	// (replica.lag.time.max.ms). The followers are checked at intervals of half this time. Default 30 s.
	LagTimeMax time.Duration
	// Log contains the settings of partition logs that cannot be set for a topic. Its other values are not used,
	// because the topic's settings replace them.
	Log log.LogConfig
	// Logs contains the limits that all partition logs share. The broker sets Dir, Log and the callbacks itself.
	Logs log.Config
	// StrayDelay is how long the broker keeps a stray log directory before it removes it. A log directory is stray if
	// the metadata does not assign its partition to this broker. Default 7 days.
	StrayDelay time.Duration
	// Groups contains the limits of consumer groups and committed offsets.
	Groups group.Config
	// Transactions contains the limits of transactional ids.
	Transactions transaction.Config
	// OffsetsCommitTimeout limits how long a request of a coordinator waits until its records are replicated
	// (offsets.commit.timeout.ms). Default 5 s.
	OffsetsCommitTimeout time.Duration
	// CoordinatorBytesMax limits the memory of the groups and transactional ids that this broker coordinates
	// (coordinator.memory.max.bytes). Default 512 MiB.
	CoordinatorBytesMax int64
	// Kafka contains the limits of the client listeners.
	Kafka kafka.Config
	// Settings returns the values in the node's configuration file. They apply to topics and brokers without a value in
	// the metadata log. Nil means that the file has no such values.
	Settings settings.Lookup
}

// ClientListener is a listener for Kafka clients. Clients of a listener receive the addresses that the brokers advertise
// under its name.
type ClientListener struct {
	// Name is the name of the listener, which must not be GRPC, RAFT or HTTP.
	Name string
	// Address is the address on which the broker listens, as host:port.
	Address string
	// TLS is used for every connection if it is set. Nil means plain text.
	TLS *certs.Store
	// SASL makes clients log in if it is set.
	SASL *sasl.Config
}

// DefaultConfig returns the default values. The caller must set the identity and the addresses.
func DefaultConfig() Config {
	return Config{
		ID:                        image.NoBroker,
		HeartbeatInterval:         2 * time.Second,
		SessionTimeout:            9 * time.Second,
		ControlledShutdown:        true,
		ControlledShutdownMaxWait: 30 * time.Second,
		LagTimeMax:                30 * time.Second,
		Log:                       log.DefaultLogConfig(),
		Logs:                      log.DefaultConfig(""),
		StrayDelay:                7 * 24 * time.Hour,
		Transactions:              transaction.Config{TimeoutMax: 15 * time.Minute, Expiration: 7 * 24 * time.Hour},
		OffsetsCommitTimeout:      5 * time.Second,
		CoordinatorBytesMax:       512 << 20,
		Kafka:                     kafka.DefaultConfig(),
		GRPCConnectionsMax:        client.ConnectionsMax,
	}
}

// Validate returns an error that names each invalid field with its rule and value.
func (c *Config) Validate() error {
	return errors.Join(c.validateIdentity(), c.validateAddresses(), c.validateTimes(), c.validateLimits())
}

func (c *Config) validateIdentity() error {
	var errs []error
	if c.ClusterID == "" {
		errs = append(errs, errors.New("broker: ClusterID is empty; format the data directory first"))
	}
	if c.ID < 0 {
		errs = append(errs, fmt.Errorf("broker: ID must be at least 0, is %d; set node.id", c.ID))
	}
	if c.DirectoryID.IsZero() {
		errs = append(errs, errors.New("broker: DirectoryID is empty; format the data directory first"))
	}
	if c.LogDir == "" {
		errs = append(errs, errors.New("broker: LogDir is empty; set log.dirs"))
	}
	return errors.Join(errs...)
}

func (c *Config) validateAddresses() error {
	var errs []error
	if len(c.clientListeners()) == 0 {
		errs = append(errs, errors.New("broker: ClientListeners is empty; name KAFKA in listeners"))
	}
	advertised := []string{listenerGRPC}
	for _, l := range c.clientListeners() {
		if !image.IsClientListener(l.Name) || l.Name == "" || l.Address == "" {
			errs = append(errs, fmt.Errorf("broker: client listener %q with address %q: it needs an address and a name other than GRPC, RAFT and HTTP", l.Name, l.Address))
		}
		if slices.Contains(advertised, l.Name) {
			errs = append(errs, fmt.Errorf("broker: ClientListeners has %s twice", l.Name))
		}
		advertised = append(advertised, l.Name)
	}
	if c.GRPCAddress == "" && !c.Attached {
		errs = append(errs, errors.New("broker: GRPCAddress is empty; name GRPC in listeners"))
	}
	for _, name := range advertised {
		if image.ListenerAddress(c.Listeners, name) == "" {
			errs = append(errs, fmt.Errorf("broker: Listeners lacks %s; name it in advertised.listeners", name))
		}
	}
	if len(c.Controllers) == 0 {
		errs = append(errs, errors.New("broker: Controllers is empty; set controller.quorum.bootstrap.servers"))
	}
	return errors.Join(errs...)
}

func (c *Config) validateTimes() error {
	var errs []error
	for _, f := range []struct {
		name  string
		value time.Duration
	}{
		{"HeartbeatInterval", c.HeartbeatInterval},
		{"SessionTimeout", c.SessionTimeout},
		{"ControlledShutdownMaxWait", c.ControlledShutdownMaxWait},
		{"LagTimeMax", c.LagTimeMax},
		{"StrayDelay", c.StrayDelay},
		{"OffsetsCommitTimeout", c.OffsetsCommitTimeout},
		{"Transactions.TimeoutMax", c.Transactions.TimeoutMax},
		{"Transactions.Expiration", c.Transactions.Expiration},
	} {
		if f.value <= 0 {
			errs = append(errs, fmt.Errorf("broker: %s must be more than 0, is %v", f.name, f.value))
		}
	}
	if c.HeartbeatInterval > 0 && c.SessionTimeout <= 2*c.HeartbeatInterval {
		errs = append(errs, fmt.Errorf(
			"broker: SessionTimeout must be more than twice HeartbeatInterval (%v), is %v", c.HeartbeatInterval, c.SessionTimeout))
	}
	return errors.Join(errs...)
}

func (c *Config) validateLimits() error {
	logs := c.Logs
	logs.Dir = c.LogDir
	var err error
	if c.CoordinatorBytesMax <= 0 {
		err = fmt.Errorf("broker: CoordinatorBytesMax must be more than 0, is %d", c.CoordinatorBytesMax)
	}
	return errors.Join(err, c.Log.Validate(), logs.Validate(), c.Kafka.Validate())
}

// listenerGRPC is the name of the listener to which other nodes connect.
const listenerGRPC = "GRPC"
