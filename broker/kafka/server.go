package kafka

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/broker/quota"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/loglimit"
)

// Server serves the Kafka protocol on one or more listeners, which share its limits.
type Server struct {
	cfg     Config
	backend Backend
	clock   env.Clock
	ticks   ticks
	log     *slog.Logger
	metrics *metrics
	// firstLogLevel is the value of cfg.LogLevel when the server was created.
	firstLogLevel slog.Level

	table         table
	purgatory     *purgatory
	frames        *frameBudget
	decoded       *byteBudget // for requests without an answer
	fetching      fetchBudget
	buffers       bufferPool
	quotas        *quota.Manager
	forwards      *forwarder
	creating      autoCreation
	offsetCommits offsetCommits
	warnings      *loglimit.Logger
	// ineffective logs warnings about clients that set configuration keys without effect.
	ineffective *loglimit.Logger

	running  atomic.Bool
	base     context.Context // ends after the connections; set by Run
	draining chan struct{}   // closed when no further request is accepted

	mu      sync.Mutex
	conns   map[*conn]struct{}
	perIP   map[string]int
	perUser map[string]int
	pending pendingLogins
	wg      sync.WaitGroup // connections
}

// NewServer returns a server. It does nothing until Run is called. The configuration must be valid. Several servers may
// share the metrics.
func NewServer(cfg Config, backend Backend, clock env.Clock, log *slog.Logger, m *Metrics) *Server {
	s := &Server{
		cfg:      cfg,
		backend:  backend,
		clock:    clock,
		ticks:    newTicks(clock),
		log:      log,
		table:    tableFor(backend.Controller),
		frames:   newFrameBudget(cfg.BufferedBytesMax, cfg.LargeBufferedBytesMax, clock),
		decoded:  newByteBudget(cfg.DecodedBytesMax, clock),
		draining: make(chan struct{}),
		conns:    map[*conn]struct{}{},
		perIP:    map[string]int{},
		perUser:  map[string]int{},
		pending:  pendingLogins{bySource: map[source][]*conn{}},
	}
	s.fetching.left.Store(cfg.FetchingBytesMax)
	if cfg.LogLevel != nil {
		s.firstLogLevel = cfg.LogLevel.Level()
	}
	s.metrics = m.forTable(&s.table)
	s.purgatory = newPurgatory(clock)
	s.quotas = quota.NewManager(clock)
	s.forwards = newForwarder(cfg.ForwardedMax)
	s.warnings = loglimit.New(log, clock.Now, warnInterval)
	s.ineffective = loglimit.New(log, clock.Now, ineffectiveInterval)
	return s
}

// Notify must be called after each change of a partition on which a waiting request may depend (see [Partition]). It
// never blocks. It may be called while the partition's lock is held, and also before and after Run.
func (s *Server) Notify(id image.PartitionID) { s.purgatory.notify(id) }

// Run accepts connections until the context ends. Then it stops accepting connections, answers pending requests within
// ShutdownMax, closes every connection and returns nil. It returns an error only if a listener fails. Run closes the
// listeners and waits for every goroutine that it started.
func (s *Server) Run(ctx context.Context, listeners ...Listener) error {
	if !s.running.CompareAndSwap(false, true) {
		return ErrRunning
	}
	work, stop := context.WithCancel(context.WithoutCancel(ctx))
	defer stop()
	s.base = work
	var loops sync.WaitGroup
	loops.Go(func() { s.purgatory.run(work) })
	failed := make(chan error, len(listeners))
	for _, ln := range listeners {
		s.metrics.addListener(ln)
		loops.Go(func() { failed <- s.accept(work, ln) })
		if ln.SASL != nil {
			loops.Go(func() { ln.SASL.Run(work) })
			loops.Go(func() { s.closeWithdrawn(work, ln.Name) })
		}
	}

	var err error
	select {
	case <-ctx.Done():
	case err = <-failed:
	}
	close(s.draining)
	for _, ln := range listeners {
		if cerr := ln.Close(); !errors.Is(cerr, net.ErrClosed) {
			err = errors.Join(err, cerr)
		}
	}
	s.drain()
	stop()
	s.forwards.wait()
	loops.Wait()
	return err
}

// drain waits at most ShutdownMax until all connections have answered their pending requests. Then it closes the
// remaining connections.
func (s *Server) drain() {
	for _, c := range s.connections() {
		c.stopReading()
	}
	s.purgatory.drain()

	done := make(chan struct{})
	go func() {
		s.wg.Wait()
		close(done)
	}()
	timer := time.NewTimer(s.cfg.ShutdownMax)
	defer timer.Stop()
	select {
	case <-done:
		return
	case <-timer.C:
	}
	for _, c := range s.connections() {
		c.close(reasonShutdown)
	}
	<-done
}
