package coordinator

import (
	"context"
	"log/slog"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/quorate/quorate/broker/coordinator/machine"
	"github.com/quorate/quorate/broker/log"
	"github.com/quorate/quorate/broker/recordbatch"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/loglimit"
)

// warnInterval is the shortest time between two warnings about failed requests in a partition.
const warnInterval = time.Minute

// Config configures a [Coordinator]. Its functions may be called from any goroutine.
type Config[M machine.Machine[M]] struct {
	// Topic is the name of the internal topic.
	Topic string
	// Self is the id of this broker.
	Self image.BrokerID
	// New returns the machine of an empty log.
	New func() M
	// Open returns the log of a partition that this broker leads in the leader epoch.
	Open func(id image.PartitionID, epoch image.LeaderEpoch) (Log, error)
	// Effect carries out an effect of a machine (see [machine.Output]). It must not block. It may be nil if the machine
	// has no effects.
	Effect func(partition int32, effect any)
	// ReplicationMax limits how long a response waits until its records are replicated (offsets.commit.timeout.ms).
	ReplicationMax time.Duration
	// Memory limits the memory of the state. Several coordinators can share it.
	Memory *Memory
	// Codec compresses the batches that would otherwise be too large. The records of a large group repeat the same names,
	// so they become much smaller. The zero value compresses nothing.
	Codec  recordbatch.Codec
	Now    func() time.Time
	Logger *slog.Logger
}

// Coordinator runs the machines of the partitions of an internal topic that this broker leads.
type Coordinator[M machine.Machine[M]] struct {
	cfg Config[M]
	// empty is the machine of an empty log. It is never changed.
	empty    M
	warnings *loglimit.Logger
	lastCall atomic.Uint64
	topic    atomic.Pointer[image.TopicID]

	mu     sync.RWMutex
	led    map[int32]*partition[M]
	image  *image.Image // the newest one
	closed bool
	wg     sync.WaitGroup
}

// New returns a Coordinator. It leads no partitions until Apply is called.
func New[M machine.Machine[M]](cfg Config[M]) *Coordinator[M] {
	return &Coordinator[M]{
		cfg: cfg, empty: cfg.New(), warnings: loglimit.New(cfg.Logger, cfg.Now, warnInterval), led: map[int32]*partition[M]{}, image: image.Empty(),
	}
}

// Apply starts serving the partitions that this broker leads according to a metadata image, and stops serving all
// others. The broker must have applied the image to its replicas. An image that is older than the previous one is
// ignored (KAFKA-10614).
func (c *Coordinator[M]) Apply(im *image.Image) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed || im.Position().Compare(c.image.Position()) <= 0 {
		return
	}
	c.image = im
	t, exists := im.TopicByName(c.cfg.Topic)
	if exists {
		id := t.ID()
		c.topic.Store(&id)
	}
	for index, p := range c.led {
		now, ok := image.Partition{}, false
		if exists && p.id.Topic == t.ID() {
			now, ok = t.Partition(index)
		}
		if ok && now.Leader == c.cfg.Self && now.LeaderEpoch == p.epoch {
			p.metadataChanged(im)
			continue
		}
		p.cancel()
		delete(c.led, index)
	}
	if !exists {
		return
	}
	for index, now := range t.Partitions() {
		if _, ok := c.led[index]; !ok && now.Leader == c.cfg.Self {
			c.lead(image.PartitionID{Topic: t.ID(), Partition: index}, now.LeaderEpoch, im)
		}
	}
}

// lead starts the goroutine of a partition. The caller must hold c.mu.
func (c *Coordinator[M]) lead(id image.PartitionID, epoch image.LeaderEpoch, im *image.Image) {
	ctx, cancel := context.WithCancel(context.Background())
	p := &partition[M]{
		c: c, id: id, epoch: epoch, cancel: cancel, wake: make(chan struct{}, 1), image: im, refusal: kerr.CoordinatorLoadInProgress,
		problems: map[cause]problem{}, loadBegan: c.cfg.Now(),
		logger: c.cfg.Logger.With("topic", c.cfg.Topic, "partition", id.Partition, "leaderEpoch", int32(epoch)),
	}
	c.led[id.Partition] = p
	c.wg.Go(func() { p.run(ctx) })
}

// Close stops serving all partitions. It returns when all calls are answered.
func (c *Coordinator[M]) Close() {
	c.mu.Lock()
	c.closed = true
	for index, p := range c.led {
		p.cancel()
		delete(c.led, index)
	}
	c.mu.Unlock()
	c.wg.Wait()
}

// Notify must be called after the high watermark of a partition has changed. It does not block. It ignores partitions
// that do not belong to the topic [Config].Topic.
func (c *Coordinator[M]) Notify(id image.PartitionID) {
	if topic := c.topic.Load(); topic == nil || *topic != id.Topic {
		return
	}
	if p := c.find(id.Partition); p != nil {
		p.signal()
	}
}

func (c *Coordinator[M]) find(index int32) *partition[M] {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.led[index]
}

// Call passes a request to the machine of a partition. It calls reply exactly once, possibly before it returns, with the
// response or with one of these errors:
//   - NOT_COORDINATOR: this broker does not lead the partition, or has failed to load it.
//   - COORDINATOR_LOAD_IN_PROGRESS: the state is not loaded yet.
//   - COORDINATOR_NOT_AVAILABLE: too many requests wait, the [Memory] is used up, or the records are not replicated in
//     time. In the last case they may be replicated later.
//   - UNKNOWN_SERVER_ERROR: the records are too large for one batch.
//
// Call sets the id of the call.
func (c *Coordinator[M]) Call(index int32, call machine.Call, reply func(response any, err error)) {
	p := c.find(index)
	if p == nil {
		reply(nil, kerr.NotCoordinator)
		return
	}
	call.ID = machine.CallID(c.lastCall.Add(1))
	call.HighWatermark = math.MaxInt64 // a view has only replicated records
	if v := p.view.Load(); v != nil {
		if response, ok := (*v).Query(c.cfg.Now(), call); ok {
			reply(response, nil)
			return
		}
	} else if _, reads := c.empty.Query(c.cfg.Now(), call); reads {
		reply(nil, p.unreadable())
		return
	}
	p.enqueue(event{call: call, reply: reply})
}

// WriteMarker ends a producer's transaction in a partition. It calls reply exactly once, with nil when the marker is
// replicated. The errors are those of Call, and those of [Log.AppendMarker].
func (c *Coordinator[M]) WriteMarker(index int32, m log.Marker, reply func(error)) {
	p := c.find(index)
	if p == nil {
		reply(kerr.NotCoordinator)
		return
	}
	p.enqueue(event{marker: &m, reply: func(_ any, err error) { reply(err) }})
}

// Led returns the partitions that this broker leads, in ascending order.
func (c *Coordinator[M]) Led() []int32 {
	c.mu.RLock()
	defer c.mu.RUnlock()
	list := make([]int32, 0, len(c.led))
	for index := range c.led {
		list = append(list, index)
	}
	slices.Sort(list)
	return list
}

// Unavailable returns how many of the led partitions are being loaded, and how many could not be loaded.
func (c *Coordinator[M]) Unavailable() (loading, failed int) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	for _, p := range c.led {
		switch p.refused() {
		case kerr.CoordinatorLoadInProgress:
			loading++
		case kerr.NotCoordinator:
			failed++
		}
	}
	return loading, failed
}

// LeadsSince reports whether the coordinator runs a partition in this leader epoch or a later one.
func (c *Coordinator[M]) LeadsSince(index int32, epoch image.LeaderEpoch) bool {
	p := c.find(index)
	return p != nil && p.epoch >= epoch
}

// View returns the replicated state of a partition. The caller must not change it. The error is NOT_COORDINATOR or
// COORDINATOR_LOAD_IN_PROGRESS.
func (c *Coordinator[M]) View(index int32) (M, error) {
	p := c.find(index)
	if p == nil {
		return c.empty, kerr.NotCoordinator
	}
	if v := p.view.Load(); v != nil {
		return *v, nil
	}
	return c.empty, p.unreadable()
}
