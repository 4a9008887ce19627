package engine

import (
	"crypto/rand"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/quorate/quorate/alterpartition"
	"github.com/quorate/quorate/broker/lifecycle"
	"github.com/quorate/quorate/broker/metadata"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/client"
	"github.com/quorate/quorate/internal/env"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// Config configures a [Member]. broker.Config describes most fields.
type Config struct {
	ClusterID   string
	ID          image.BrokerID
	DirectoryID image.UUID
	// Dir is the data directory. It must exist, and the caller must hold its lock.
	Dir       string
	Rack      *string
	Listeners []image.Listener
	// Pool and ProbeListener are empty for a Kafka broker.
	Pool, ProbeListener string
	// Client sends the requests. The caller closes it.
	Client      *client.Client
	Controllers []string

	HeartbeatInterval, SessionTimeout time.Duration
	ControlledShutdown                bool
	ControlledShutdownMaxWait         time.Duration

	Env    *env.Env
	Logger *slog.Logger
}

// Member is the membership of one broker process in the cluster. The exported fields are set by [New].
type Member struct {
	// Newest contains the newest received image. Applied contains the newest image that was applied to the replicas.
	Newest, Applied *metadata.Cell
	// Incarnation is a random id that identifies this process in the broker's registration.
	Incarnation image.UUID
	Follower    *metadata.Follower
	Lifecycle   *lifecycle.Lifecycle
	// Delay is the reason why the [Service] is not ready yet, or nil. The service sets it.
	Delay atomic.Pointer[string]

	cfg     Config
	log     *slog.Logger
	api     controllerpb.BrokerApiClient
	metrics *metrics
	kept    *metadata.AppliedPosition
	quorum  *metadata.KnownQuorum
	alter   *alterpartition.Manager

	// Run sets these fields before it starts a goroutine.
	service  Service
	replicas Replicas
	dir      Directory
	found    Found

	// requestLineage is the lineage number of the image from which the last registration request was built.
	// registeredLineage is the lineage number of the last accepted request. Each offline recovery of the quorum
	// increases the lineage number.
	requestLineage, registeredLineage atomic.Int32
	// reported is the broker epoch that this process has last recorded in the data directory. Only the lifecycle's
	// goroutine uses it.
	reported image.BrokerEpoch

	keptAt   atomic.Pointer[image.Position] // the metadata position that the previous process had applied
	serving  atomic.Bool                    // the first image was applied
	recovery lifecycle.Signal               // the lifecycle has reached RECOVERY
	begun    lifecycle.Signal               // the first image was applied
	failed   lifecycle.Signal
	failure  atomic.Pointer[error]
}

// New returns a member. It does not use the disk or the network until Run is called.
func New(cfg Config) (*Member, error) {
	m := &Member{
		Newest: metadata.NewCell(), Applied: metadata.NewCell(),
		cfg: cfg, log: cfg.Logger, api: controllerpb.NewBrokerApiClient(cfg.Client), metrics: newMetrics(), reported: image.NoBrokerEpoch,
		kept:     metadata.NewAppliedPosition(cfg.Env, cfg.Dir, cfg.Logger),
		quorum:   metadata.NewKnownQuorum(cfg.Env.FS, cfg.Dir, cfg.Client, cfg.Logger),
		recovery: lifecycle.NewSignal(), begun: lifecycle.NewSignal(), failed: lifecycle.NewSignal(),
	}
	rand.Read(m.Incarnation[:]) // never fails
	m.Lifecycle = lifecycle.New(lifecycle.Config{
		ID: cfg.ID, HeartbeatInterval: cfg.HeartbeatInterval, SessionTimeout: cfg.SessionTimeout,
		ControlledShutdown: cfg.ControlledShutdown, ControlledShutdownMaxWait: cfg.ControlledShutdownMaxWait,
	}, m.callbacks(), cfg.Env.Now, m.log)
	m.Follower = metadata.New(metadata.Config{
		ClusterID: cfg.ClusterID, ID: cfg.ID, Controllers: cfg.Controllers,
		Taken: m.Newest.Set, CaughtUp: m.Lifecycle.Checkable, Now: cfg.Env.Now, Logger: m.log,
	}, metadata.Via(cfg.Client))
	var err error
	m.alter, err = alterpartition.New(alterpartition.DefaultConfig(cfg.ID, m.Epoch), cfg.Env.Clock, alterpartition.Via(cfg.Client), m.log)
	return m, err
}

// Links returns what the [Host] of this member needs.
func (m *Member) Links() Links {
	return Links{
		Received: m.Newest, Applied: m.Applied, Position: m.kept, Epoch: m.Epoch,
		RegisteredIn: func() image.LineageNumber { return image.LineageNumber(m.registeredLineage.Load()) },
		Submit:       m.alter.Submit, ReportLost: m.reportLost, ReportUnsynced: m.reportUnsynced, Fail: m.Fail,
	}
}

// Collectors returns the metrics of the registration and of the metadata stream.
func (m *Member) Collectors() []prometheus.Collector {
	return append(m.metrics.collectors(), m.Follower.Collectors()...)
}

// Epoch returns the broker epoch of the current registration.
func (m *Member) Epoch() image.BrokerEpoch { return m.Lifecycle.View().Epoch }

// Present returns the newest image that the broker has applied. Before the broker has applied any image, it returns the
// newest received one.
func (m *Member) Present() *image.Image {
	if m.serving.Load() {
		return m.Applied.Image()
	}
	return m.Newest.Image()
}

// Fail stops the broker because of an error, which Run then returns. If a controller can be reached, the broker first
// hands over its leaderships. Any goroutine may call Fail, also with locks held. Only the first error counts.
func (m *Member) Fail(what string, err error) {
	err = fmt.Errorf("broker: %s: %w", what, err)
	m.failure.CompareAndSwap(nil, &err)
	m.failed.Fire()
}

func (m *Member) firstFailure() error {
	if err := m.failure.Load(); err != nil {
		return *err
	}
	return nil
}
