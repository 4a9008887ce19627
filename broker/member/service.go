package member

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
	"sync/atomic"

	"github.com/quorate/quorate/broker/lifecycle"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/engine"
	"github.com/quorate/quorate/internal/stopkind"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// storage connects a Store with the engine. It implements [engine.Service] here, and [engine.Storage] through [hosting].
type storage struct {
	cfg   *Config
	store Store
	core  *engine.Member
	host  *engine.Host
	stops *stopkind.Record
	// failure is the first error of the Store.
	failure atomic.Pointer[error]

	// Only one goroutine at a time uses the following fields.
	stop metadatapb.StopKind // how the previous process ended
	// checked is set if no log can contain the remains of a crash.
	checked bool
	follow  []*Follower // the roles that the current image has started

	mu sync.Mutex
	// stored contains the replicas in the Store, except for strays. The value is nil until the log is open.
	stored map[image.PartitionID]*replica
}

func newStorage(c *Config, directory image.UUID, core *engine.Member, store Store) *storage {
	s := &storage{cfg: c, store: store, core: core, stored: make(map[image.PartitionID]*replica)}
	s.stops = stopkind.New(c.Env, c.Dir, func(op, path string, err error) error { return fmt.Errorf("member: %s %s: %w", op, path, err) })
	s.host = engine.NewHost(engine.HostConfig{
		ID: c.ID, DirectoryID: directory, Dir: c.Dir, LagTimeMax: c.LagTimeMax, Workers: 1,
		Env: c.Env, Logger: c.Logger, Metrics: engine.NewHostMetrics(), Links: core.Links(),
	}, hosting{s})
	return s
}

// replica returns a hosted replica, or nil.
func (s *storage) replica(id image.PartitionID) *replica {
	if p, _ := s.host.Get(id); p != nil {
		return p.Replica.(*replica)
	}
	return nil
}

// failed returns the first error of the Store, or nil.
func (s *storage) failed() error {
	if err := s.failure.Load(); err != nil {
		return *err
	}
	return nil
}

// check stops the member if a call of the Store has returned an error, and returns err. After such an error, the Store may
// have dropped unsynced data, so the next process reports a crash of the machine.
func (s *storage) check(what string, err error) error {
	if err != nil && s.failure.CompareAndSwap(nil, &err) {
		s.core.Fail(what, err)
		if err := s.stops.Distrust(); err != nil {
			s.cfg.Logger.Error("the failure of the store could not be recorded in the data directory", "error", err)
		}
	}
	return err
}

func (s *storage) Open(incarnation image.UUID) (_ engine.Found, err error) {
	defer func() {
		if err != nil {
			err = errors.Join(err, s.store.Close())
		}
	}()
	ids, err := s.store.List()
	if err != nil {
		return engine.Found{}, fmt.Errorf("member: list the replicas: %w", err)
	}
	for _, id := range ids {
		s.stored[id] = nil
	}
	found, err := s.stops.Read(func() (bool, error) { return len(ids) > 0, nil })
	if err != nil {
		return engine.Found{}, err
	}
	s.stop, s.checked = found.Stop.Kind, found.Marker
	atStart := maps.Clone(s.stored)
	has := func(_ *image.Image, id image.PartitionID) bool {
		_, ok := atStart[id]
		return ok
	}
	return engine.Found{Stop: found.Stop, Logs: len(atStart), Has: has}, s.stops.Start(found, incarnation)
}

func (s *storage) Serve(ready func()) {
	if s.failed() == nil {
		ready()
	}
}

// The program has its own listeners and fetches. They end with the contexts of the roles.
func (*storage) Start(context.Context)   {}
func (*storage) Entered(lifecycle.State) {}
func (*storage) StopClients()            {}
func (*storage) StopReplication()        {}

func (s *storage) Close(epoch image.BrokerEpoch) error {
	for _, r := range s.stored { // no other goroutine changes the map any more
		r.awaitIdle()
	}
	if err := s.check("close the store", s.store.Close()); err != nil || s.failed() != nil || !s.checked {
		return err
	}
	if epoch == image.NoBrokerEpoch {
		epoch = s.stops.BrokerEpoch()
	}
	return s.stops.MarkClean(epoch)
}
