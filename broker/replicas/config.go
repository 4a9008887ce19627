package replicas

import (
	"context"
	"log/slog"
	"time"

	"github.com/quorate/quorate/alterpartition"
	"github.com/quorate/quorate/broker/log"
	"github.com/quorate/quorate/broker/metadata"
	"github.com/quorate/quorate/broker/replica"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/engine"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/security/certs"
	"github.com/quorate/quorate/internal/settings"
)

// Config configures a [Manager]. All functions in it may be called from any goroutine.
type Config struct {
	ID          image.BrokerID
	DirectoryID image.UUID
	// LogDir is the directory that contains the partition logs.
	LogDir string
	// Log contains the default settings of each log. Logs configures the [log.Manager]. The fields Dir, Log and
	// StrayDelay of Logs are ignored: New uses the fields LogDir, Log and StrayDelay of this Config instead.
	Log        log.LogConfig
	Logs       log.Config
	StrayDelay time.Duration
	// LagTimeMax is replica.lag.time.max.ms: a follower that has not caught up for this time is removed from the ISR.
	LagTimeMax time.Duration
	// Settings returns the values in the broker's own configuration file. It may be nil.
	Settings settings.Lookup
	// TLS is used for connections to other brokers. Nil means plain text.
	TLS    *certs.Store
	Env    *env.Env
	Logger *slog.Logger

	// Received contains the newest metadata image that the broker has received. Applied contains the newest image that
	// was applied to the replicas.
	Received, Applied *metadata.Cell
	// Position stores on disk up to which offset the metadata was applied.
	Position *metadata.AppliedPosition
	// Epoch returns the current broker epoch.
	Epoch func() image.BrokerEpoch
	// RegisteredIn returns the lineage of the metadata in which the broker has registered. A lineage is the history of
	// the metadata log since its last offline recovery.
	RegisteredIn func() image.LineageNumber
	// Submit queues an AlterPartition request for the controller.
	Submit func(alterpartition.Item) error
	// ReportLost reports damaged replicas to the controller as lost. It returns when the metadata no longer contains
	// them in an ISR or ELR.
	ReportLost func(context.Context, map[image.PartitionID]bool) error
	// ReportUnsynced reports to the controller that the logs may have lost unsynced records. It returns when [IsTrusted] is
	// false. It may be nil if the broker does not declare [image.ReportsLogEnds].
	ReportUnsynced func(context.Context) error
	// Changed is called when a partition has changed, so that waiting client requests check it again. It must not
	// block.
	Changed func(image.PartitionID)
	// Fail is called after a disk failure, possibly more than once. It must not block.
	Fail func(what string, err error)
}

// New returns a Manager. It does not open any log.
func New(cfg Config) (*Manager, error) {
	rs := &Manager{
		self: cfg.ID, base: cfg.Log, settings: cfg.Settings, applied: cfg.Applied, metrics: newMetrics(), log: cfg.Logger,
		damaged: newDamagedLogs(), dialer: replica.GRPC(cfg.Env.Network, cfg.TLS),
	}
	rs.host = engine.NewHost(engine.HostConfig{
		ID: cfg.ID, DirectoryID: cfg.DirectoryID, Dir: cfg.LogDir, LagTimeMax: cfg.LagTimeMax, Workers: applyWorkers,
		Env: cfg.Env, Logger: cfg.Logger, Metrics: rs.metrics.host,
		Links: engine.Links{
			Received: cfg.Received, Applied: cfg.Applied, Position: cfg.Position, Epoch: cfg.Epoch, RegisteredIn: cfg.RegisteredIn,
			Submit: cfg.Submit, ReportLost: cfg.ReportLost, ReportUnsynced: cfg.ReportUnsynced, Fail: cfg.Fail,
		},
	}, storage{rs})
	logs := cfg.Logs
	logs.Dir, logs.Log, logs.StrayDelay = cfg.LogDir, cfg.Log, cfg.StrayDelay
	logs.OnFailure = func(name log.Name, err error) { cfg.Fail("log "+name.String(), err) }
	logs.OnRemoved, logs.OnDamage = rs.removed, rs.damaged.changed
	var err error
	if rs.logManager, err = log.NewManager(cfg.Env, cfg.Logger, logs); err != nil {
		return nil, err
	}
	fetches, err := newFetcher(cfg, rs)
	if err != nil {
		return nil, err
	}
	rs.fetcher, rs.fetches = fetches, fetches
	rs.deps = &deps{
		self: cfg.ID, epoch: cfg.Epoch, brokers: cfg.Received.Image, now: cfg.Env.Now,
		changed:  func(id image.PartitionID) { cfg.Changed(id); fetches.changed(id) },
		appended: fetches.changed, refresh: fetches.manager.Refresh,
		metrics: rs.metrics, slog: cfg.Logger,
	}
	return rs, nil
}

// Logs returns the manager of the partition logs.
func (rs *Manager) Logs() *log.Manager { return rs.logManager }

// LoadUsedLogs reads the list of the logs that this broker has ever used as leader or follower.
func (rs *Manager) LoadUsedLogs() { rs.host.LoadUsedLogs() }

// NeverUsed reports whether this broker's replica of a partition has certainly never been leader or follower. If the
// log of such a replica is missing, no records were lost. The parameter lineage is the [image.LineageNumber] of the
// metadata image in which the caller found the replica.
func (rs *Manager) NeverUsed(lineage image.LineageNumber, id image.PartitionID) bool {
	return rs.host.NeverUsed(lineage, id)
}

// StopFollowing must be called when the broker starts to shut down. When this broker then loses a leadership, it does
// not start to fetch the partition from the new leader.
func (rs *Manager) StopFollowing() { rs.host.StopFollowing() }
