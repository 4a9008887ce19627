package replicas

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/quorate/quorate/broker/kafka"
	"github.com/quorate/quorate/broker/log"
	"github.com/quorate/quorate/broker/metadata"
	"github.com/quorate/quorate/broker/partition"
	"github.com/quorate/quorate/broker/replica"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/engine"
	"github.com/quorate/quorate/internal/settings"
)

// Manager manages the replicas that this broker hosts and applies metadata to them. Only [Manager.Run] applies
// metadata. All other methods may be called from any goroutine.
type Manager struct {
	self image.BrokerID
	// host decides what happens to the replicas, and calls [storage] for their logs.
	host *engine.Host
	base log.LogConfig
	// settings returns the values in the broker's own configuration file. It may be nil.
	settings   settings.Lookup
	logManager *log.Manager
	fetches    fetches
	// fetcher is the same object as fetches, unless a test has replaced fetches.
	fetcher *fetcher
	applied *metadata.Cell
	deps    *deps
	metrics *metrics
	log     *slog.Logger

	// lastConfig is the last result of configOf.
	lastConfig atomic.Pointer[topicConfig]
	damaged    *damagedLogs
	// dialer opens the connections for repairs.
	dialer replica.Dialer
}

// Image returns the newest metadata image that this broker has started to apply. If a request is refused because this
// broker no longer leads a partition, Image already contains the new leader. So a client that then asks for metadata
// gets the new leader.
func (rs *Manager) Image() *image.Image {
	return rs.host.Image()
}

// Get returns this broker's replica of a partition. If the replica cannot be used, the error has a Kafka error code for
// clients.
func (rs *Manager) Get(id image.PartitionID) (*Replica, error) {
	p, err := rs.host.Get(id)
	if p != nil {
		r := replicaOf(p)
		if err = r.partitionLog.Failure(); err == nil {
			return r, nil
		}
	}
	if err != nil {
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
	hosted := rs.host.Hosted()
	list := make([]*Replica, len(hosted))
	for i, p := range hosted {
		list[i] = replicaOf(p)
	}
	return list
}

// Run applies metadata images to the replicas until ctx ends. With the first image, it also loads the logs. Then it
// calls begun. Every five minutes it compares the disk with the metadata.
//
// Run returns [metadata.ErrNewLineage] if an image has another lineage than the metadata in which the broker has
// registered. A new lineage starts with an offline recovery of the metadata log.
func (rs *Manager) Run(ctx context.Context, newest *metadata.Cell, begun func()) error {
	return rs.host.Run(ctx, newest, begun)
}

// CheckLags proposes to remove followers from the ISR that have fallen behind (Kafka: the isr-expiration task). It
// checks all led partitions twice in each period of replica.lag.time.max.ms, until ctx ends.
//
// It skips a check that runs too late. The process was paused then and could not receive fetches, so the followers may
// not have fallen behind.
func (rs *Manager) CheckLags(ctx context.Context) {
	rs.host.CheckLags(ctx)
}

// Close ends the use of all replicas. The caller must stop the fetches first.
func (rs *Manager) Close() {
	rs.host.Close()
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
	c.offline = len(rs.host.Offline())
	return c
}

// applyWorkers is how many partitions are processed at the same time while an image is applied.
const applyWorkers = 8

// isAssigned returns a function that reports whether a partition has a replica on this broker, according to the image.
func (rs *Manager) isAssigned(im *image.Image) func(image.PartitionID) bool {
	return rs.host.IsAssigned(im)
}
