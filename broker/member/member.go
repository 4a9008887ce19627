package member

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/client"
	"github.com/quorate/quorate/internal/datadir"
	"github.com/quorate/quorate/internal/engine"
	"github.com/quorate/quorate/internal/env"
)

var (
	// ErrNotLeader is returned if this member does not lead a partition, or no longer leads it in that leader epoch.
	ErrNotLeader = errors.New("member: not the leader of the partition")
	// ErrNotFollower is returned if this member no longer follows a partition in that leader epoch.
	ErrNotFollower = errors.New("member: no longer a follower in this leader epoch")
	// ErrNotEnoughReplicas is returned if the ISR is smaller than min.insync.replicas of the topic.
	ErrNotEnoughReplicas = errors.New("member: the ISR is smaller than min.insync.replicas")
	// ErrStale is returned for a Position or a Reply of another partition, leader epoch or process. The follower retries
	// with a new Position.
	ErrStale = errors.New("member: outdated fetch")
	// ErrStopped is returned by Ready and WaitReady after Run has returned.
	ErrStopped = errors.New("member: stopped")
)

// Member is one process of a broker. Create it with New, and call Run to start it.
type Member struct {
	cfg   Config
	store Store

	started atomic.Bool
	// running is set when the directory is identified.
	running atomic.Pointer[storage]
	// waiting is the reason why running is not set yet.
	waiting atomic.Pointer[error]
	// ended is the result of Ready after Run has returned.
	ended atomic.Pointer[error]
}

// New returns a member. It does not use the disk or the network until Run is called. If cfg is invalid, the error names the
// invalid fields.
func New(cfg Config, store Store) (*Member, error) {
	cfg = cfg.withDefaults()
	err := cfg.validate()
	if store == nil {
		err = errors.Join(err, errors.New("member: the Store is nil"))
	}
	if err != nil {
		return nil, err
	}
	m := &Member{cfg: cfg, store: store}
	m.waiting.Store(new(errors.New("member: not started")))
	return m, nil
}

// Run runs the member until it has stopped. While no controller answers, it waits. When ctx ends, Run lets the controller
// move the leaderships to other members, closes the Store and returns nil. The program must serve fetches until then.
//
// After a failure, Run stops in the same way and returns the error. It returns metadata.ErrNewLineage after an offline
// recovery of the quorum. Run can be called only once: to start again, create a new Member.
func (m *Member) Run(ctx context.Context) (err error) {
	if m.started.Swap(true) {
		return errors.New("member: Run was already called; create a new Member to start again")
	}
	defer func() { m.ended.Store(new(errors.Join(ErrStopped, err))) }()
	c := &m.cfg
	if err := prepareDirectory(c); err != nil {
		return err
	}
	lock, err := datadir.AcquireLock(c.Env, c.Dir)
	if err != nil {
		return fmt.Errorf("member: %w", err)
	}
	defer func() {
		if released := lock.Release(); err == nil {
			err = released
		}
	}()
	id, err := m.identify(ctx)
	if err != nil || ctx.Err() != nil {
		return err
	}
	core, err := engine.New(m.engineConfig(id))
	if err != nil {
		return err
	}
	s := newStorage(c, id.directory(), core, m.store)
	m.running.Store(s)
	return core.Run(ctx, s, s.host, s.stops)
}

func (m *Member) engineConfig(id identity) engine.Config {
	c := &m.cfg
	cfg := engine.Config{
		ClusterID: id.ClusterID, ID: c.ID, DirectoryID: id.directory(), Dir: c.Dir,
		Listeners: c.Listeners, Pool: c.Pool, ProbeListener: c.Listeners[0].Name,
		Client: c.Client, Controllers: client.ConfigOf(c.Client).Controllers,
		HeartbeatInterval: c.HeartbeatInterval, SessionTimeout: c.SessionTimeout,
		ControlledShutdown: true, ControlledShutdownMaxWait: c.ShutdownWaitMax, Env: c.Env, Logger: c.Logger,
	}
	if c.Rack != "" {
		cfg.Rack = &c.Rack
	}
	return cfg
}

// Ready returns nil if the member is registered and unfenced, and a controller has answered it within SessionTimeout.
// Otherwise the error contains the reason.
func (m *Member) Ready() error {
	if err := m.ended.Load(); err != nil {
		return *err
	}
	s := m.running.Load()
	if s == nil {
		return *m.waiting.Load()
	}
	if ok, reason := s.core.Ready(); !ok {
		return errors.New("member: not ready: " + reason)
	}
	if self, ok := s.core.Applied.Image().Broker(m.cfg.ID); !ok || self.Fenced {
		return errors.New("member: not ready: the broker is fenced in the applied metadata")
	}
	return nil
}

// readyInterval is the time between two checks of WaitReady.
const readyInterval = 10 * time.Millisecond

// WaitReady waits until Ready returns nil. If ctx ends or Run returns first, the error contains the last result of Ready.
func (m *Member) WaitReady(ctx context.Context) error {
	for {
		err := m.Ready()
		if err == nil || errors.Is(err, ErrStopped) {
			return err
		}
		if !env.Sleep(ctx, readyInterval) {
			return fmt.Errorf("%w: %w", err, ctx.Err())
		}
	}
}

// Image returns the newest metadata that the member has started to apply, or an empty image. It contains the topics, the
// leader of each partition, and the addresses of the other members.
func (m *Member) Image() *image.Image {
	if s := m.running.Load(); s != nil {
		return s.host.Image()
	}
	return image.Empty()
}

// Leader returns this member's leadership of a partition, or [ErrNotLeader]. It can return a Leader before [Store.Apply]
// has received it.
func (m *Member) Leader(id image.PartitionID) (*Leader, error) {
	if s := m.running.Load(); s != nil {
		if r := s.replica(id); r != nil {
			r.mu.Lock()
			defer r.mu.Unlock()
			if r.leader != nil {
				return r.leader, nil
			}
		}
	}
	return nil, ErrNotLeader
}
