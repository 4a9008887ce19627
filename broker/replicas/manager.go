package replicas

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/quorate/quorate/broker/kafka"
	"github.com/quorate/quorate/broker/log"
	"github.com/quorate/quorate/broker/metadata"
	"github.com/quorate/quorate/broker/partition"
	"github.com/quorate/quorate/broker/replica"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/settings"
)

// Manager manages the replicas that this broker hosts and applies metadata to them. Only [Manager.Run] applies
// metadata. All other methods may be called from any goroutine.
type Manager struct {
	self image.BrokerID
	base log.LogConfig
	// settings returns the values in the broker's own configuration file. It may be nil.
	settings   settings.Lookup
	logManager *log.Manager
	at         func(point string) // the environment's hook
	fetches    fetches
	// fetcher is the same object as fetches. It is nil in tests that replace fetches.
	fetcher *fetcher
	kept    *metadata.AppliedPosition
	used    *usedLogs
	applied *metadata.Cell
	// registeredIn returns the lineage of the metadata in which the broker has registered. See [Config].
	registeredIn func() image.LineageNumber
	deps         *deps
	// reportLost reports damaged replicas to the controller as lost. It returns when the metadata no longer contains
	// them in an ISR or ELR.
	reportLost func(context.Context, map[image.PartitionID]bool) error
	// reportUnsynced is [Config].ReportUnsynced.
	reportUnsynced func(context.Context) error
	metrics        *metrics
	log            *slog.Logger

	// stopping is set when the broker starts to shut down. When the broker then loses a leadership, it does not start
	// to fetch the partition.
	stopping atomic.Bool
	// holding is set while deletions are stopped, because no operator has confirmed the lineage of the metadata yet.
	holding atomic.Bool
	// taken is the metadata image that is being applied, or the last one that was applied.
	taken atomic.Pointer[image.Image]
	// lastConfig is the last result of configOf.
	lastConfig atomic.Pointer[topicConfig]
	// deletions contains the errors of failed removals of deleted topics.
	deletions *deletions
	heldNow   heldNow
	damaged   *damagedLogs
	// dialer opens the connections for repairs.
	dialer replica.Dialer

	mu     sync.RWMutex
	hosted map[image.PartitionID]*Replica
	// fail is called after a disk failure, possibly more than once. It does not block.
	fail func(what string, err error)
	// offline contains the replicas whose logs could not be opened, each with the error.
	offline map[image.PartitionID]error
}

// Image returns the newest metadata image that this broker has started to apply. If a request is refused because this
// broker no longer leads a partition, Image already contains the new leader. So a client that then asks for metadata
// gets the new leader.
func (rs *Manager) Image() *image.Image { return rs.taken.Load() }

// Get returns this broker's replica of a partition. If the replica cannot be used, the error has a Kafka error code for
// clients.
func (rs *Manager) Get(id image.PartitionID) (*Replica, error) {
	rs.mu.RLock()
	defer rs.mu.RUnlock()
	if r, ok := rs.hosted[id]; ok {
		if err := r.partitionLog.Failure(); err != nil {
			return nil, logError(err)
		}
		return r, nil
	}
	if err, ok := rs.offline[id]; ok {
		return nil, logError(err)
	}
	if _, ok := rs.Image().Partition(id); !ok {
		return nil, kerr.UnknownTopicOrPartition
	}
	return nil, kerr.NotLeaderForPartition
}

// Lookup implements [kafka.Partitions].
func (rs *Manager) Lookup(id image.PartitionID) (kafka.Partition, error) {
	r, err := rs.Get(id)
	if err != nil {
		return nil, err
	}
	return r, nil
}

// Hosted returns all replicas with an open log, in no particular order.
func (rs *Manager) Hosted() []*Replica {
	rs.mu.RLock()
	defer rs.mu.RUnlock()
	list := make([]*Replica, 0, len(rs.hosted))
	for _, r := range rs.hosted {
		list = append(list, r)
	}
	return list
}

// Run applies metadata images to the replicas until ctx ends. With the first image, it also loads the logs. Then it
// calls begun. Every five minutes it compares the disk with the metadata.
//
// Run returns [metadata.ErrNewLineage] if an image has another lineage than the metadata in which the broker has
// registered. A new lineage starts with an offline recovery of the metadata log.
func (rs *Manager) Run(ctx context.Context, newest *metadata.Cell, begun func()) error {
	im, changed := newest.Watch()
	lineage := rs.registeredIn()
	if err := rs.checkLineage(im, lineage); err != nil {
		return err
	}
	if err := rs.begin(ctx, im); err != nil {
		return err
	}
	begun()
	comparison := time.NewTicker(compareInterval)
	defer comparison.Stop()
	for {
		select {
		case <-changed:
			im, changed = newest.Watch()
			if err := rs.checkLineage(im, lineage); err != nil {
				return err
			}
			rs.apply(im)
		case <-comparison.C:
			if _, err := rs.compare(im); err != nil {
				rs.log.Error("the disk could not be compared with the metadata", "error", err)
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
func (rs *Manager) CheckLags(ctx context.Context) {
	interval := rs.deps.lagTimeMax / 2
	for last := rs.deps.now(); env.Sleep(ctx, interval); {
		now := rs.deps.now()
		late := now.Sub(last) > interval+interval/2
		last = now
		if late {
			rs.log.Warn("this process was paused; followers stay in the ISR until the next check", "checkInterval", interval)
			continue
		}
		for _, r := range rs.Hosted() {
			r.checkLag()
		}
	}
}

// Close ends the use of all replicas. The caller must stop the fetches first.
func (rs *Manager) Close() {
	for _, r := range rs.Hosted() {
		r.remove()
	}
}

// counts contains the numbers of hosted partitions that the metrics show.
type counts struct {
	hosted, leaders, underReplicated, underMinISR, offline int
	// transactionAge is the age of the oldest open transaction in the partitions that this broker leads.
	transactionAge time.Duration
	// removalsWaiting is the number of led partitions that keep expired tombstones or markers for an absent replica.
	removalsWaiting int
}

func (rs *Manager) count() counts {
	c := counts{}
	for _, r := range rs.Hosted() {
		st := r.state()
		c.hosted++
		if st.Role == partition.RoleLeader {
			c.leaders++
			c.transactionAge = max(c.transactionAge, r.partitionLog.TransactionAge())
		}
		if len(r.removalWaitsFor(&st)) > 0 {
			c.removalsWaiting++
		}
		if st.IsUnderReplicated() {
			c.underReplicated++
		}
		if st.IsUnderMinISR() {
			c.underMinISR++
		}
	}
	rs.mu.RLock()
	defer rs.mu.RUnlock()
	c.offline = len(rs.offline)
	return c
}

// isStorage reports whether an error is a disk failure.
func isStorage(err error) bool {
	var s *log.StorageError
	return errors.As(err, &s)
}

// applyWorkers is how many partitions are processed at the same time while an image is applied.
const applyWorkers = 8

// compareInterval is the time between two comparisons of the disk with the metadata.
const compareInterval = 5 * time.Minute
