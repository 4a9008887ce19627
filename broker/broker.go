package broker

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"

	"github.com/quorate/quorate/broker/coordinator"
	"github.com/quorate/quorate/broker/coordinator/group"
	"github.com/quorate/quorate/broker/kafka"
	"github.com/quorate/quorate/broker/log"
	"github.com/quorate/quorate/broker/metadata"
	"github.com/quorate/quorate/broker/replicas"
	"github.com/quorate/quorate/broker/transactions"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/client"
	"github.com/quorate/quorate/internal/engine"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/forward"
	"github.com/quorate/quorate/internal/security/certs"
	brokerpb "github.com/quorate/quorate/proto/broker/v1"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// Broker is one broker process. Create it with New, and call Run to start it.
type Broker struct {
	cfg  Config
	env  *env.Env
	log  *slog.Logger
	grpc struct {
		broker   controllerpb.BrokerApiClient
		operator controllerpb.OperatorApiClient
	}

	// member registers the broker, follows the metadata, and starts and stops the other components.
	member *engine.Member

	kafkaMetrics *prometheus.Registry // of the client listeners
	connections  client.Connections   // of the GRPC listener
	client       *client.Client
	logs         *log.Manager
	replicas     *replicas.Manager
	producerIDs  *producerIDs
	groups       *coordinator.Coordinator[*group.State]
	// coordinatorMemory limits the memory of groups and transactions.
	coordinatorMemory *coordinator.Memory
	transactions      *transactions.Manager
	kafka             *kafka.Server
	server            *server

	// newest contains the newest received image. applied contains the newest image that the broker has applied to its
	// logs and replicas.
	newest, applied *metadata.Cell

	running atomic.Bool
	done    chan struct{} // closed when Run returns
}

// ErrRunning is returned if Run is called twice.
var ErrRunning = errors.New("broker: already running")

// New returns a broker. It does not access the disk or the network until Run is called. If cfg is invalid, the error
// names the invalid fields. If e is nil, the broker uses the operating system.
func New(cfg Config, e *env.Env, logger *slog.Logger) (*Broker, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	b := &Broker{
		cfg: cfg, env: env.OrOS(e), log: logger.With("broker", int32(cfg.ID)),
		kafkaMetrics: prometheus.NewRegistry(), done: make(chan struct{}),
	}
	c, err := client.New(client.Config{Network: b.env.Network, Controllers: cfg.Controllers, ClusterID: cfg.ClusterID, TLS: cfg.TLS, Logger: b.log})
	if err != nil {
		return nil, err
	}
	b.client = c
	b.grpc.broker, b.grpc.operator = controllerpb.NewBrokerApiClient(c), controllerpb.NewOperatorApiClient(c)
	if err := b.makeParts(); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return b, nil
}

// makeParts creates the components of the broker and connects them.
func (b *Broker) makeParts() error {
	c := &b.cfg
	var err error
	b.member, err = engine.New(engine.Config{
		ClusterID: c.ClusterID, ID: c.ID, DirectoryID: c.DirectoryID, Dir: c.LogDir, Rack: c.Rack, Listeners: c.Listeners,
		Client: b.client, Controllers: c.Controllers, HeartbeatInterval: c.HeartbeatInterval, SessionTimeout: c.SessionTimeout,
		ControlledShutdown: c.ControlledShutdown, ControlledShutdownMaxWait: c.ControlledShutdownMaxWait, Env: b.env, Logger: b.log,
	})
	if err != nil {
		return err
	}
	b.newest, b.applied = b.member.Newest, b.member.Applied
	if err := b.makeReplicas(); err != nil {
		return err
	}
	b.producerIDs = newProducerIDs(b.allocateProducerIDs, b.log)
	b.coordinatorMemory = coordinator.NewMemory(b.cfg.CoordinatorBytesMax)
	b.groups = b.newGroups()
	b.transactions = b.newTransactions()
	b.cfg.Kafka.Authorizer, b.cfg.Kafka.Audit, b.cfg.Kafka.Panics = b.cfg.Authorizer, b.cfg.Audit, b.cfg.Panics
	b.kafka = kafka.NewServer(b.cfg.Kafka, kafka.Backend{
		Metadata: clusterView{b}, Settings: b.cfg.Settings, Partitions: b.replicas, LogDir: logDir{b},
		Admin: &forward.Admin{
			ID: b.cfg.ID, Operator: b.grpc.operator, Reader: controllerpb.NewReaderApiClient(b.client), Now: b.env.Now, Newest: b.newest.Image,
			Applied: func(ctx context.Context, offset image.MetadataOffset) error {
				_, err := b.applied.WaitOffset(ctx, offset)
				return err
			},
			Connect: func(node certs.Target, address string) (grpc.ClientConnInterface, error) {
				return b.client.ConnTo(node, address)
			},
		},
		ProducerIDs: b.producerIDs, Groups: b.groups, Transactions: b.transactions,
	}, b.env.Clock, b.log, kafka.NewMetrics(b.kafkaMetrics))
	b.server = newServer(reads{b}, b.RegisterServices, b.gate())
	return nil
}

// makeReplicas creates the manager of the hosted replicas.
func (b *Broker) makeReplicas() (err error) {
	l := b.member.Links()
	b.replicas, err = replicas.New(replicas.Config{
		ID: b.cfg.ID, DirectoryID: b.cfg.DirectoryID, LogDir: b.cfg.LogDir,
		Log: b.cfg.Log, Logs: b.cfg.Logs, StrayDelay: b.cfg.StrayDelay, LagTimeMax: b.cfg.LagTimeMax, Settings: b.cfg.Settings,
		TLS: b.cfg.TLS, Env: b.env, Logger: b.log,
		Received: l.Received, Applied: l.Applied, Position: l.Position, Epoch: l.Epoch, RegisteredIn: l.RegisteredIn,
		Submit: l.Submit, ReportLost: l.ReportLost, ReportUnsynced: l.ReportUnsynced, Fail: l.Fail,
		Changed: func(id image.PartitionID) {
			b.kafka.Notify(id)
			b.groups.Notify(id)
			b.transactions.Coordinator().Notify(id)
		},
	})
	if err != nil {
		return err
	}
	b.logs = b.replicas.Logs()
	return nil
}

// epoch returns the broker epoch of the current registration.
func (b *Broker) epoch() image.BrokerEpoch { return b.member.Epoch() }

// Register registers the metrics of the broker and of its Kafka listener with Prometheus.
func (b *Broker) Register(reg prometheus.Registerer) error {
	var errs []error
	all := slices.Concat(b.member.Collectors(), b.replicas.Collectors(), b.coordinatorCollectors(), []prometheus.Collector{b.kafkaMetrics})
	if !b.cfg.Attached {
		all = append(all, b.connections.Collectors()...)
	}
	for _, c := range all {
		errs = append(errs, reg.Register(c))
	}
	return errors.Join(errs...)
}

// RegisterServices adds the broker's own gRPC services to a server: the broker's own server, or the server of another
// node in the same process.
func (b *Broker) RegisterServices(r grpc.ServiceRegistrar) {
	brokerpb.RegisterProcessApiServer(r, processServer{incarnation: b.member.Incarnation})
	b.replicas.RegisterServices(r)
	b.transactions.RegisterServices(r)
}

// WaitMetadata waits until this broker has applied the metadata up to the requested offset, and has removed all data of
// the deleted topics in the request. It returns the applied offset. It may be called from any goroutine.
func (b *Broker) WaitMetadata(ctx context.Context, r *controllerpb.WaitMetadataRequest) (image.MetadataOffset, error) {
	return reads{b}.Wait(ctx, r)
}

// clusterView implements [kafka.Metadata] for the Kafka listener.
type clusterView struct{ b *Broker }

func (v clusterView) Image() *image.Image      { return v.b.replicas.Image() }
func (v clusterView) BrokerID() image.BrokerID { return v.b.cfg.ID }
func (v clusterView) ClusterID() string        { return v.b.cfg.ClusterID }

// logDir implements [kafka.LogDir] for the Kafka listener.
type logDir struct{ b *Broker }

func (d logDir) Path() string                         { return d.b.cfg.LogDir }
func (d logDir) Space() (size, free int64, err error) { return d.b.env.FS.Space(d.b.cfg.LogDir) }
