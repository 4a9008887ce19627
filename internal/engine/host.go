package engine

import (
	"context"
	"log/slog"
	"maps"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/alterpartition"
	"github.com/quorate/quorate/broker/metadata"
	"github.com/quorate/quorate/broker/partition"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/env"
)

// HostConfig configures a [Host]. All functions in it may be called from any goroutine.
type HostConfig struct {
	ID          image.BrokerID
	DirectoryID image.UUID
	// Dir is the data directory.
	Dir string
	// LagTimeMax is the time after which a follower that has not caught up is removed from the ISR.
	LagTimeMax time.Duration
	// Workers is how many partitions are processed at the same time while an image is applied.
	Workers int
	Env     *env.Env
	Logger  *slog.Logger
	Metrics *HostMetrics
	Links
}

// Links connects a [Host] with the rest of its broker. See [Member.Links].
type Links struct {
	// Received contains the newest image that the broker has received. Applied contains the newest image that was applied
	// to the replicas.
	Received, Applied *metadata.Cell
	// Position stores on disk up to which offset the metadata was applied.
	Position *metadata.AppliedPosition
	// Epoch returns the current broker epoch.
	Epoch func() image.BrokerEpoch
	// RegisteredIn returns the lineage of the metadata in which the broker has registered.
	RegisteredIn func() image.LineageNumber
	// Submit queues an AlterPartition request for the controller.
	Submit func(alterpartition.Item) error
	// ReportLost reports damaged replicas to the controller as lost. It returns when no ISR or ELR contains them.
	ReportLost func(context.Context, map[image.PartitionID]bool) error
	// ReportUnsynced reports that the logs may have lost unsynced records. It returns when [IsTrusted] is false.
	ReportUnsynced func(context.Context) error
	// Fail stops the broker after a disk failure. It does not block.
	Fail func(what string, err error)
}

// Host applies metadata to the replicas of one broker. Only one goroutine may call Run, or Begin, Apply and Compare. All
// other methods may be called from any goroutine.
type Host struct {
	cfg     HostConfig
	storage Storage
	log     *slog.Logger
	used    *usedLogs
	// doubts and losses are what the unclean recovery needs to know beside the logs.
	doubts doubts
	losses losses
	// deletions contains the errors of failed removals of deleted topics.
	deletions *deletions
	heldNow   heldNow

	// stopping is set when the broker starts to shut down. When the broker then loses a leadership, it does not start
	// to fetch the partition.
	stopping atomic.Bool
	// holding is set while deletions are stopped, because no operator has confirmed the lineage of the metadata yet.
	holding atomic.Bool
	// taken is the metadata image that is being applied, or the last one that was applied.
	taken atomic.Pointer[image.Image]

	mu     sync.RWMutex
	hosted map[image.PartitionID]*Partition
	// offline contains the replicas whose logs could not be opened, each with the error.
	offline map[image.PartitionID]error
}

// NewHost returns a Host. It does not use the disk.
func NewHost(cfg HostConfig, storage Storage) *Host {
	h := &Host{
		cfg: cfg, storage: storage, log: cfg.Logger, used: newUsedLogs(cfg.Env, cfg.Dir, cfg.DirectoryID, cfg.Logger),
		deletions: newDeletions(), hosted: make(map[image.PartitionID]*Partition), offline: make(map[image.PartitionID]error),
	}
	h.doubts.files, h.doubts.path = cfg.Env.FS, filepath.Join(cfg.Dir, doubtsFile)
	h.taken.Store(image.Empty())
	return h
}

func (h *Host) now() time.Time { return h.cfg.Env.Now() }

// LoadUsedLogs reads the list of the logs that this broker has ever used as leader or follower.
func (h *Host) LoadUsedLogs() { h.used.load() }

// NeverUsed reports whether this broker's replica of a partition has certainly never been leader or follower. lineage
// belongs to the image in which the caller found the replica.
func (h *Host) NeverUsed(lineage image.LineageNumber, id image.PartitionID) bool {
	return h.used.neverUsed(lineage, id)
}

// StopFollowing must be called when the broker starts to shut down.
func (h *Host) StopFollowing() { h.stopping.Store(true) }

// IsHolding reports whether deletions are stopped until an operator confirms the lineage of the metadata.
func (h *Host) IsHolding() bool { return h.holding.Load() }

// Get returns this broker's replica of a partition, or the error with which its log went offline. Both are nil if the
// broker has no such replica.
func (h *Host) Get(id image.PartitionID) (*Partition, error) {
	h.mu.RLock()
	defer h.mu.RUnlock()
	if p, ok := h.hosted[id]; ok {
		return p, nil
	}
	return nil, h.offline[id]
}

// Offline returns the replicas whose logs could not be opened, each with the error.
func (h *Host) Offline() map[image.PartitionID]error {
	h.mu.RLock()
	defer h.mu.RUnlock()
	return maps.Clone(h.offline)
}

// Image returns the newest metadata image that this broker has started to apply. If a request is refused because this
// broker no longer leads a partition, Image already contains the new leader. So a client that then asks for metadata
// gets the new leader.
func (h *Host) Image() *image.Image { return h.taken.Load() }

// Hosted returns all replicas with an open log, in no particular order.
func (h *Host) Hosted() []*Partition {
	h.mu.RLock()
	defer h.mu.RUnlock()
	list := make([]*Partition, 0, len(h.hosted))
	for _, r := range h.hosted {
		list = append(list, r)
	}
	return list
}

// Run applies metadata images to the replicas until ctx ends. With the first image, it also loads the logs. Then it
// calls begun. Every five minutes it compares the disk with the metadata.
//
// Run returns [metadata.ErrNewLineage] if an image has another lineage than the metadata in which the broker has
// registered. A new lineage starts with an offline recovery of the metadata log.
func (h *Host) Run(ctx context.Context, newest *metadata.Cell, begun func()) error {
	im, changed := newest.Watch()
	lineage := h.cfg.RegisteredIn()
	if err := h.checkLineage(im, lineage); err != nil {
		return err
	}
	if err := h.Begin(ctx, im); err != nil {
		return err
	}
	begun()
	comparison := time.NewTicker(compareInterval)
	defer comparison.Stop()
	for {
		select {
		case <-changed:
			im, changed = newest.Watch()
			if err := h.checkLineage(im, lineage); err != nil {
				return err
			}
			h.Apply(ctx, im)
		case <-comparison.C:
			if _, err := h.Compare(im); err != nil {
				h.log.Error("the disk could not be compared with the metadata", "error", err)
			}
		case <-ctx.Done():
			return nil
		}
	}
}

// CheckLags proposes to remove followers from the ISR that have fallen behind (Kafka: the isr-expiration task). It
// checks all led partitions twice in each period of replica.lag.time.max.ms, until ctx ends.
//
// It skips a check that runs too late. The process was paused then and could not receive fetches, so the followers may
// not have fallen behind.
func (h *Host) CheckLags(ctx context.Context) {
	interval := h.cfg.LagTimeMax / 2
	for last := h.now(); env.Sleep(ctx, interval); {
		now := h.now()
		late := now.Sub(last) > interval+interval/2
		last = now
		if late {
			h.log.Warn("this process was paused; followers stay in the ISR until the next check", "checkInterval", interval)
			continue
		}
		for _, r := range h.Hosted() {
			if r.Leads() {
				r.stepLogged(partition.CheckLag{Now: h.now()})
				h.storage.LagChecked(r)
			}
		}
	}
}

// Close ends the use of all replicas. The caller must stop the fetches first.
func (h *Host) Close() {
	for _, r := range h.Hosted() {
		r.remove()
	}
}

// compareInterval is the time between two comparisons of the disk with the metadata.
const compareInterval = 5 * time.Minute
