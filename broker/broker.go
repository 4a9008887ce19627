package broker

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"

	"github.com/quorate/quorate/alterpartition"
	"github.com/quorate/quorate/broker/coordinator"
	"github.com/quorate/quorate/broker/coordinator/group"
	"github.com/quorate/quorate/broker/kafka"
	"github.com/quorate/quorate/broker/lifecycle"
	"github.com/quorate/quorate/broker/log"
	"github.com/quorate/quorate/broker/metadata"
	"github.com/quorate/quorate/broker/replicas"
	"github.com/quorate/quorate/broker/transactions"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/client"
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

	metrics      *metrics
	kafkaMetrics *prometheus.Registry // of the client listeners
	connections  client.Connections   // of the GRPC listener
	client       *client.Client
	follower     *metadata.Follower
	lifecycle    *lifecycle.Lifecycle
	kept         *metadata.AppliedPosition
	quorum       *metadata.KnownQuorum
	logs         *log.Manager
	replicas     *replicas.Manager
	alter        *alterpartition.Manager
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

	// incarnation is a random id that identifies this process in the broker's registration.
	incarnation image.UUID
	// requestLineage is the lineage number of the image from which the last registration request was built.
	// registeredLineage is the lineage number of the last accepted request. Each offline recovery of the quorum
	// increases the lineage number.
	requestLineage, registeredLineage atomic.Int32
	stopped                           log.Stop                       // how the previous process ended
	onDisk                            map[image.PartitionID]struct{} // logs that existed at the start
	unwritten                         map[log.Name]bool              // see unwrittenLogs
	// reported is the broker epoch that this process has last recorded in the data directory. Only the lifecycle's
	// goroutine uses it.
	reported image.BrokerEpoch

	running  atomic.Bool
	keptAt   atomic.Pointer[image.Position] // the metadata position that the previous process had applied
	serving  atomic.Bool                    // the first image was applied
	recovery lifecycle.Signal               // the lifecycle has reached RECOVERY
	begun    lifecycle.Signal               // the first image was applied
	fullDisk atomic.Pointer[string]         // why no records are accepted yet; nil if the disk has room
	failed   lifecycle.Signal
	done     chan struct{} // closed when Run returns

	failure struct {
		sync.Mutex
		err error
	}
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
		cfg: cfg, env: env.OrOS(e), log: logger.With("broker", int32(cfg.ID)), metrics: newMetrics(),
		kafkaMetrics: prometheus.NewRegistry(), reported: image.NoBrokerEpoch,
		newest: metadata.NewCell(), applied: metadata.NewCell(),
		recovery: lifecycle.NewSignal(), begun: lifecycle.NewSignal(), failed: lifecycle.NewSignal(), done: make(chan struct{}),
	}
	rand.Read(b.incarnation[:]) // never fails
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
	b.kept = metadata.NewAppliedPosition(b.env, b.cfg.LogDir, b.log)
	b.quorum = metadata.NewKnownQuorum(b.env.FS, b.cfg.LogDir, b.client, b.log)
	b.lifecycle = lifecycle.New(lifecycle.Config{
		ID: b.cfg.ID, HeartbeatInterval: b.cfg.HeartbeatInterval, SessionTimeout: b.cfg.SessionTimeout,
		ControlledShutdown: b.cfg.ControlledShutdown, ControlledShutdownMaxWait: b.cfg.ControlledShutdownMaxWait,
	}, b.lifecycleInputs(), b.env.Now, b.log)
	b.follower = metadata.New(metadata.Config{
		ClusterID: b.cfg.ClusterID, ID: b.cfg.ID, Controllers: b.cfg.Controllers,
		Taken: b.newest.Set, CaughtUp: b.lifecycle.Checkable, Now: b.env.Now, Logger: b.log,
	}, metadata.Via(b.client))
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

// makeReplicas creates the manager of the hosted replicas and the manager that sends their ISR changes to the
// controller.
func (b *Broker) makeReplicas() (err error) {
	if b.alter, err = alterpartition.New(alterpartition.DefaultConfig(b.cfg.ID, b.epoch), b.env.Clock, alterpartition.Via(b.client), b.log); err != nil {
		return err
	}
	b.replicas, err = replicas.New(replicas.Config{
		ID: b.cfg.ID, DirectoryID: b.cfg.DirectoryID, LogDir: b.cfg.LogDir,
		Log: b.cfg.Log, Logs: b.cfg.Logs, StrayDelay: b.cfg.StrayDelay, LagTimeMax: b.cfg.LagTimeMax, Settings: b.cfg.Settings,
		TLS: b.cfg.TLS, Env: b.env, Logger: b.log,
		Received: b.newest, Applied: b.applied, Position: b.kept,
		Epoch: b.epoch, RegisteredIn: func() image.LineageNumber { return image.LineageNumber(b.registeredLineage.Load()) },
		Submit: b.alter.Submit, ReportLost: b.reportLost, ReportUnsynced: b.reportUnsynced, Fail: b.fail,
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
func (b *Broker) epoch() image.BrokerEpoch { return b.lifecycle.View().Epoch }

// fail stops the broker because of an error, which Run then returns. If a controller can be reached, the broker first
// hands over its leaderships. Any goroutine may call fail, also with locks held. Only the first error counts.
func (b *Broker) fail(what string, err error) {
	b.failure.Lock()
	if b.failure.err == nil {
		b.failure.err = fmt.Errorf("broker: %s: %w", what, err)
	}
	b.failure.Unlock()
	b.failed.Fire()
}

// Register registers the metrics of the broker and of its Kafka listener with Prometheus.
func (b *Broker) Register(reg prometheus.Registerer) error {
	var errs []error
	all := slices.Concat(b.metrics.collectors(), b.follower.Collectors(), b.replicas.Collectors(), b.coordinatorCollectors(), []prometheus.Collector{b.kafkaMetrics})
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
	brokerpb.RegisterProcessApiServer(r, processServer{incarnation: b.incarnation})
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
