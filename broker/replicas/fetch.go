package replicas

import (
	"context"
	"errors"
	"fmt"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"

	"github.com/quorate/quorate/broker/log"
	"github.com/quorate/quorate/broker/partition"
	"github.com/quorate/quorate/broker/replica"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/engine"
	brokerpb "github.com/quorate/quorate/proto/broker/v1"
)

// fetches starts and stops copying the partitions that this broker follows.
type fetches interface {
	// remove stops fetching partitions. When it returns, no fetch uses the logs of these partitions any more.
	remove([]image.PartitionID)
	// add starts to fetch partitions, each from the end of its log.
	add([]fetchOrder)
	// failures returns the partitions whose fetches fail repeatedly, at most max of them.
	failures(max int) []replica.Failure
}

// fetchOrder describes a replica to copy and the leader from which to fetch its records.
type fetchOrder struct {
	replica *Replica
	leader  image.BrokerID
	address string // address of the leader's GRPC listener
	epoch   image.LeaderEpoch
}

// orderFor returns the leader from which to fetch a partition, and its address. ok is false if the metadata has no
// address for the leader. The partition is then not fetched until its leader epoch changes.
func orderFor(im *image.Image, f engine.Fetch) (fetchOrder, bool) {
	b, ok := im.Broker(f.Leader)
	if !ok {
		return fetchOrder{}, false
	}
	address := b.Address("GRPC")
	return fetchOrder{replica: replicaOf(f.Partition), leader: f.Leader, address: address, epoch: f.Epoch}, address != ""
}

// fetcher copies records between brokers. server sends them to the followers of this broker, and manager fetches them
// from the leaders that this broker follows.
type fetcher struct {
	server  *replica.Server
	manager *replica.Manager
}

func newFetcher(cfg Config, source replica.Source) (*fetcher, error) {
	server, err := replica.NewServer(replica.DefaultServerConfig(cfg.ID), source, cfg.Env.Clock, cfg.Logger)
	if err != nil {
		return nil, err
	}
	manager, err := replica.NewManager(replica.DefaultConfig(cfg.ID, cfg.Epoch), replica.GRPC(cfg.Env.Network, cfg.TLS), cfg.Env.Clock, cfg.Logger)
	if err != nil {
		return nil, err
	}
	return &fetcher{server: server, manager: manager}, nil
}

// changed must be called when a partition has changed, so that waiting fetches of followers check it again.
func (fe *fetcher) changed(id image.PartitionID) { fe.server.Notify(id) }

// remove stops fetching partitions. It implements fetches.
func (fe *fetcher) remove(ids []image.PartitionID) { fe.manager.Remove(ids) }

// add starts to fetch partitions. It implements fetches.
func (fe *fetcher) add(orders []fetchOrder) {
	list := make([]replica.Assignment, len(orders))
	for i, o := range orders {
		list[i] = replica.Assignment{
			Partition: o.replica.id, Replica: followedLog{o.replica, o.epoch},
			Leader: o.leader, Address: o.address, LeaderEpoch: o.epoch,
		}
	}
	fe.manager.Add(list)
}

// failures returns the partitions whose fetches fail repeatedly, at most max of them.
func (fe *fetcher) failures(max int) []replica.Failure { return fe.manager.Failures(max) }

// errNotFollowing is returned when an outdated fetch tries to change a log: the replica is now the leader, or follows
// in another leader epoch. This is normal after a leader change.
var errNotFollowing = fmt.Errorf("replicas: the replica no longer follows in this leader epoch: %w", replica.ErrOvertaken)

// followedLog is the log of a replica for fetches in one leader epoch. When the replica's role or leader epoch has
// changed, it refuses all changes of the log.
type followedLog struct {
	r     *Replica
	epoch image.LeaderEpoch
}

// change calls f to change the log, if the replica still follows in the epoch of fl. The replica cannot become the
// leader until f has returned.
func (fl followedLog) change(f func(*log.Log) error) error {
	fl.r.p.Changing.Lock()
	defer fl.r.p.Changing.Unlock()
	if !fl.r.p.Is(partition.RoleFollower, fl.epoch) {
		return errNotFollowing
	}
	return f(fl.r.partitionLog)
}

// EndOffsetForEpoch implements [partition.Epochs].
func (fl followedLog) EndOffsetForEpoch(epoch image.LeaderEpoch) (partition.EpochEnd, bool) {
	return fl.r.partitionLog.EndOffsetForEpoch(epoch)
}

func (fl followedLog) Offsets() (start, high, end int64) { return fl.r.partitionLog.Offsets() }

func (fl followedLog) LatestEpoch() (image.LeaderEpoch, bool) {
	e, ok := fl.r.partitionLog.LatestEpoch()
	return e.Epoch, ok
}

func (fl followedLog) TruncateTo(offset int64) (end int64, err error) {
	err = fl.change(func(l *log.Log) error {
		end, err = l.TruncateTo(offset)
		return err
	})
	if err == nil {
		fl.r.deps.changed(fl.r.id)
	}
	return end, err
}

func (fl followedLog) RestartAt(offset int64) error {
	err := fl.change(func(l *log.Log) error { return l.TruncateFullyAndStartAt(offset) })
	if err == nil {
		fl.r.deps.changed(fl.r.id)
	}
	return err
}

func (fl followedLog) AppendAsFollower(records []byte, epoch image.LeaderEpoch) error {
	err := fl.change(func(l *log.Log) error {
		_, err := l.AppendAsFollower(records, epoch)
		if err == nil {
			fl.r.checkReplaced(records)
		}
		return err
	})
	if errors.Is(err, log.ErrCorruptBatch) || errors.Is(err, log.ErrInvalidRecord) {
		return fmt.Errorf("%w: %w", replica.ErrBadRecords, err)
	}
	return err
}

// FollowHighWatermark applies the leader's high watermark. If the high watermark moves, waiting requests check the
// partition again.
func (fl followedLog) FollowHighWatermark(leader int64) {
	moved := false
	_ = fl.change(func(l *log.Log) error {
		before := l.HighWatermark()
		moved = l.FollowHighWatermark(leader) != before
		return nil
	})
	if moved {
		fl.r.deps.changed(fl.r.id)
	}
}

func (fl followedLog) AdvanceLogStart(offset int64) error {
	return fl.change(func(l *log.Log) error { return l.AdvanceLogStart(offset) })
}

// RegisterServices adds the services for replica fetches, replica states and repairs to a gRPC server.
func (rs *Manager) RegisterServices(r grpc.ServiceRegistrar) {
	brokerpb.RegisterReplicaApiServer(r, rs.fetcher.server)
	brokerpb.RegisterReplicaStatusApiServer(r, replicaStatus{rs: rs})
	brokerpb.RegisterRepairApiServer(r, repairServer{rs: rs, verifying: make(chan struct{}, 1)})
}

// Fetch copies the records of the followed partitions from their leaders until ctx ends.
func (rs *Manager) Fetch(ctx context.Context) { rs.fetcher.manager.Run(ctx) }

// StopServing closes the streams over which followers fetch from this broker.
func (rs *Manager) StopServing() { rs.fetcher.server.Close() }

// Collectors returns the metrics of the replicas.
func (rs *Manager) Collectors() []prometheus.Collector {
	return append(append(rs.metrics.collectors(), newPartitionCollector(rs, rs.fetcher.manager)), cleanerCollectors(rs.logManager)...)
}

// FetchStatus returns whether this broker fetches a partition from its leader, or why not.
func (rs *Manager) FetchStatus(id image.PartitionID) replica.Status {
	return rs.fetcher.manager.Status(id)
}
