package metadata

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/client"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/loglimit"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// Time limits for metadata streams.
const (
	// streamSilenceMax is the time without any message after which a stream is closed. A controller sends its position
	// every 100 ms, even if there are no new entries.
	streamSilenceMax = time.Second
	// streamBehindMax is the time within which a controller must send the entries up to a known committed offset.
	streamBehindMax = time.Second
	// streamUseful is the time after which a stream counts as useful. Earlier failures of other controllers are
	// forgotten then.
	streamUseful = 2 * time.Second
	// streamFailureLogInterval is the minimum time between two log lines about the same failure.
	streamFailureLogInterval = time.Minute
	// followBackoffMin is the pause after all controllers have failed. It doubles each time, up to followBackoffMax.
	followBackoffMin = 10 * time.Millisecond
	followBackoffMax = time.Second
)

// Stream is a stream of metadata from one controller.
type Stream interface {
	// Recv waits for the next frame and returns it.
	Recv() (*controllerpb.FollowFrame, error)
	// Close ends the stream and its connection. A waiting Recv returns.
	Close()
}

// Open opens a metadata stream from the controller at address. It must return when ctx ends.
type Open func(ctx context.Context, address string, req *controllerpb.FollowRequest) (Stream, error)

// Follower receives the metadata log from one controller at a time, and provides the newest image.
type Follower struct {
	clusterID string
	id        image.BrokerID
	addresses []string
	open      Open
	taken     func(*image.Image)
	caughtUp  func()
	metrics   *metrics
	log       *slog.Logger
	now       func() time.Time

	im       atomic.Pointer[image.Image]
	diverged atomic.Pointer[string] // the error after which the metadata diverged, or nil
	broken   atomic.Pointer[string]
	serving  atomic.Pointer[string] // address of the current controller, or ""

	quorum quorumState
	cands  *candidates
	// least is the position that the image must reach before the broker applies it. At the start it is the highest
	// position that this broker has ever applied. The first stream raises it to the position of its controller.
	// Metadata of an older lineage (before the last offline recovery of the quorum) is never accepted.
	least image.Position
	// applied is the highest position that an earlier process of this broker has applied.
	applied image.Position
	begun   bool
	// foreign contains the controllers that refused the stream because they belong to another cluster. It is used only
	// until the first stream has started.
	foreign  map[string]bool
	isUp     bool
	failures *loglimit.Logger
	// acceptsMasked is set for an observer, whose entries have no secrets.
	acceptsMasked bool
	// entry is the entry that has led to the newest image, during the call of taken. It is nil for a snapshot.
	entry *controllerpb.EntryFrame
}

// Config configures a Follower. Only Controllers is required.
type Config struct {
	// ClusterID is the broker's cluster. Empty means the cluster of the first controller that answers.
	ClusterID string
	// ID is the broker's id, at least 0. A program that is not a broker uses [Watch].
	ID image.BrokerID
	// Controllers are the configured GRPC addresses of controllers.
	Controllers []string
	// Taken is called with each new image, on the follower's goroutine. It must not block.
	Taken func(*image.Image)
	// CaughtUp is called once, when the image is new enough to be applied: it has reached the highest position that
	// this broker has ever applied, and the position that the first controller had when its stream started. It must not
	// block.
	CaughtUp func()
	Now      func() time.Time
	Logger   *slog.Logger
}

// New returns a follower that does not run yet.
func New(cfg Config, open Open) *Follower {
	now, log := cfg.Now, cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	if now == nil {
		now = env.OS("").Now
	}
	fo := &Follower{
		clusterID: cfg.ClusterID, id: cfg.ID, addresses: cfg.Controllers, open: open,
		taken: cfg.Taken, caughtUp: cfg.CaughtUp,
		metrics: newMetrics(), log: log, now: now, failures: loglimit.New(log, now, streamFailureLogInterval),
		quorum: quorumState{changed: make(chan struct{}, 1), committed: image.NoPosition},
		cands:  newCandidates(cfg.ID), least: image.NoPosition,
	}
	fo.im.Store(image.Empty())
	none := ""
	fo.serving.Store(&none)
	return fo
}

// image returns the newest image. Any goroutine may call it.
func (fo *Follower) image() *image.Image { return fo.im.Load() }

// Collectors returns the metrics of the follower for Prometheus.
func (fo *Follower) Collectors() []prometheus.Collector {
	return []prometheus.Collector{fo.metrics.followed, fo.metrics.diverged, fo.metrics.streamEnds}
}

// Observe records the committed offset and the active controller from the response to a heartbeat.
func (fo *Follower) Observe(lineage image.LineageNumber, committed image.MetadataOffset, active *controllerpb.ActiveController) {
	fo.quorum.observe(lineage, committed, active)
}

// ActiveController returns the last known active controller, or nil.
func (fo *Follower) ActiveController() *controllerpb.ActiveController {
	return fo.quorum.activeController()
}

// Alarm returns a description of an error in the metadata that the operator must handle, or "". Any goroutine may call
// it.
func (fo *Follower) Alarm() string {
	for _, p := range []*atomic.Pointer[string]{&fo.diverged, &fo.broken} {
		if s := p.Load(); s != nil {
			return *s
		}
	}
	return ""
}

// quorumState contains what controllers have reported about the quorum: the active controller, and the lineage and
// offset of the committed position.
type quorumState struct {
	mu        sync.Mutex
	committed image.Position
	active    *controllerpb.ActiveController
	changed   chan struct{}
}

// observe records the committed offset and the active controller from a controller's message. Offline recoveries of the
// quorum start a new lineage of the metadata log. observe ignores messages of an older lineage. At the first message of
// a newer lineage, it forgets everything from the older one. Any goroutine may call it.
func (h *quorumState) observe(lineage image.LineageNumber, committed image.MetadataOffset, active *controllerpb.ActiveController) {
	h.mu.Lock()
	if lineage < h.committed.Lineage {
		h.mu.Unlock()
		return
	}
	if lineage > h.committed.Lineage {
		h.committed, h.active = image.Position{Lineage: lineage, Offset: image.NoOffset}, nil
	}
	h.committed.Offset = max(h.committed.Offset, committed)
	if active != nil && active.Address != "" && (h.active == nil || active.ControllerEpoch >= h.active.ControllerEpoch) {
		h.active = active
	}
	h.mu.Unlock()
	select {
	case h.changed <- struct{}{}:
	default:
	}
}

func (h *quorumState) position() image.Position {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.committed
}

func (h *quorumState) activeController() *controllerpb.ActiveController {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.active
}

func (h *quorumState) activeAddress() string {
	if a := h.activeController(); a != nil {
		return a.Address
	}
	return ""
}

// Run follows the metadata log. least is the highest position that the broker has ever applied. Run returns when ctx
// ends. It returns an error if the configuration is invalid, if this version of the program cannot read an entry, or if
// all configured controllers belong to another cluster.
func (fo *Follower) Run(ctx context.Context, least image.Position) error {
	switch {
	case fo.id < 0:
		return fmt.Errorf("metadata: Config.ID is %d, but a broker id is at least 0: a program that is not a broker uses Watch", fo.id)
	case len(fo.addresses) == 0:
		return errors.New("metadata: Config.Controllers is empty; name at least one host:port")
	}
	fo.least, fo.applied = least, least
	backoff := followBackoffMin
	for ctx.Err() == nil {
		address, again := fo.cands.next(controllerAddresses(fo.addresses, fo.image()), fo.quorum.activeAddress())
		if again {
			if !env.Sleep(ctx, backoff) {
				return nil
			}
			backoff = min(2*backoff, followBackoffMax)
		}
		began := fo.now()
		err := fo.follow(ctx, address)
		useful := fo.now().Sub(began) >= streamUseful
		none := ""
		fo.serving.Store(&none)
		if ctx.Err() != nil {
			return nil
		}
		if err = fo.judgeCluster(address, err); isFatal(err) {
			return err
		}
		if errors.Is(err, errNotActive) {
			fo.cands.failed(true)
			continue
		}
		fo.cands.failed(useful)
		if useful {
			backoff = followBackoffMin
		}
		fo.logEnd(address, err)
		if !fo.isUp && fo.applied.Offset >= 0 && (errors.Is(err, ErrDiverged) || errors.Is(err, ErrStreamGap)) {
			fo.startOver()
		}
	}
	return nil
}

// startOver drops an image that the broker has not used yet, because it may come from another quorum.
func (fo *Follower) startOver() {
	fo.quorum.mu.Lock()
	fo.quorum.committed, fo.quorum.active = image.NoPosition, nil
	fo.quorum.mu.Unlock()
	fo.least, fo.begun = fo.applied, false
	fo.put(image.Empty())
}

// judgeCluster returns [ErrForeignCluster] if no stream has ever started and every configured controller has refused
// the stream with INCONSISTENT_CLUSTER_ID. Otherwise it returns err. If only some controllers belong to another
// cluster, the broker does not stop, because their configured addresses may just be outdated.
func (fo *Follower) judgeCluster(address string, err error) error {
	refusal, ok := client.AsRefusal(err)
	if fo.begun || !ok || refusal.Code != controllerpb.ErrorCode_ERROR_CODE_INCONSISTENT_CLUSTER_ID {
		return err
	}
	if fo.foreign == nil {
		fo.foreign = make(map[string]bool)
	}
	fo.foreign[address] = true
	for _, a := range fo.addresses {
		if !fo.foreign[a] {
			return err
		}
	}
	return fmt.Errorf("%w: %s answers %q; correct log.dirs or controller.quorum.bootstrap.servers", ErrForeignCluster, address, refusal.Message)
}

// logEnd counts the end of a stream in the metrics and logs it.
func (fo *Follower) logEnd(address string, err error) {
	fo.metrics.streamEnds.WithLabelValues(streamEndReason(err)).Inc()
	at := fo.image()
	args := []any{"controller", address, "metadataOffset", at.Offset(), "error", err}
	cause := failureCause(err)
	if cause == controllerpb.ErrorCode_ERROR_CODE_INCONSISTENT_CLUSTER_ID.KafkaName() {
		args = append(args, "action", "remove the address from controller.quorum.bootstrap.servers: it belongs to another cluster")
	}
	fo.failures.Warn(address+cause, "metadata stream ended; trying the next controller", args...)
	switch {
	case errors.Is(err, ErrDiverged):
		text := err.Error()
		fo.diverged.Store(&text)
		fo.metrics.diverged.Inc()
		fo.log.Error("metadata diverged", "controller", address, "metadataOffset", at.Offset(), "chain", at.Chain().String(), "error", err)
	case errors.Is(err, ErrLogBroken):
		text := err.Error()
		fo.broken.Store(&text)
	}
}

// failureCause returns a short name for the reason why a stream ended: the error code of the controller, or the kind of
// failure. Failures with the same name are logged together.
func failureCause(err error) string {
	if refusal, ok := client.AsRefusal(err); ok {
		return refusal.Code.KafkaName()
	}
	return streamEndReason(err)
}

func streamEndReason(err error) string {
	for _, k := range []struct {
		err  error
		name string
	}{
		{ErrStreamSilent, "silent"}, {ErrStreamBehind, "behind"}, {ErrStreamGap, "gap"},
		{ErrDiverged, "diverged"}, {ErrOldLineage, "old_lineage"}, {ErrSnapshotOld, "old_snapshot"}, {ErrLogBroken, "broken"},
		{client.ErrOtherQuorum, "other_quorum"},
	} {
		if errors.Is(err, k.err) {
			return k.name
		}
	}
	return "lost"
}
