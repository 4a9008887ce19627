package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math"
	"os"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/datadir"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/panics"
	"github.com/quorate/quorate/internal/security"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	"github.com/quorate/quorate/quorum/raftnode"
)

// Time limits for stopping a node.
const (
	// orphanStopMax is the time limit for stopping after the supervisor has ended.
	orphanStopMax = 2 * time.Second
	// stopSlack is the time for stopping in addition to controlled.shutdown.max.wait.ms. If the node needs more time,
	// this is a fatal fault.
	stopSlack = 10 * time.Second
)

// ErrSupervisorGone is the cause of a context that has ended because the supervisor has ended. The node then has less
// time to stop.
var ErrSupervisorGone = errors.New("node: the supervisor process has ended")

// service runs one role of a node.
type service interface {
	Run(ctx context.Context) error
	// Ready reports whether the role serves requests. If it does not, reason explains why.
	Ready() (ok bool, reason string)
	Register(prometheus.Registerer) error
	// Metadata returns the current image, which contains the users and ACLs for the HTTP listener.
	Metadata() *image.Image
}

// RunOptions are the parameters of Start and Run.
type RunOptions struct {
	Config *Config
	Env    *env.Env
	Logger *slog.Logger
	// LogLevel is the level of Logger, which Kafka clients can change. Nil means that they cannot.
	LogLevel *slog.LevelVar
	// MakePrivate is [env.MakePrivate] if Env has the files of the operating system. Nil leaves the permissions unchanged.
	MakePrivate func(dir string) (changed bool, err error)
	// Version is part of the first log line.
	Version string
	// Console adds pages to the HTTP listener. The node closes the result when it stops. Nil means no pages.
	Console func(Web) (io.Closer, error)
	// StoreFault is [quorum.Config.StoreFault].
	StoreFault func(raftnode.StoreCall) error
	// Panics keeps a panic in one request from ending the process. It is nil in tests, which must not hide panics.
	Panics *panics.Catcher
	// Fatal is called if continuing could damage the cluster, or if stopping takes too long. It may end the process. If it
	// returns or is nil, the node stops with the error.
	Fatal func(error)
	// Reload receives a value when the node must read its TLS files at once. It may be nil.
	Reload <-chan struct{}

	// certificates holds the certificates of the listeners. Run sets it.
	certificates *certificates
	// listeners describes how each listener is protected. Run sets it.
	listeners []*controllerpb.ListenerStatus
	// files are the limits of open files and connections. Run sets them.
	files descriptors
	// node receives the state of the run. Run sets it.
	node *Node
	// authorizer and audit serve all listeners. Run sets them; both may be nil.
	authorizer *security.Authorizer
	audit      *security.Audit
	// newServices creates a service for each role. Nil means RunOptions.services.
	newServices func(Identity) ([]service, error)
}

// run runs a node until ctx ends, and then stops it. If the node has both roles, the broker stops before the
// controller. run keeps the lock of the directory until all files are closed.
func (o RunOptions) run(ctx context.Context) (err error) {
	if o.listeners, err = o.Config.checkExposure(); err != nil {
		return err
	}
	limit, err := env.DescriptorsMax()
	if err != nil {
		return err
	}
	if o.files, err = divideDescriptors(limit, o.Config); err != nil {
		return err
	}
	o.Env = closeForeign(awaitDescriptors(o.Env, o.Logger), o.Config, o.Logger)
	id, err := CheckIdentity(o.Env.FS, o.Config, "")
	if err != nil {
		return &DirectoryError{err}
	}
	if o.certificates, err = openCertificates(o.Config, id.ClusterID, o.Env, o.Logger, o.Reload); err != nil {
		return err
	}
	defer o.certificates.close()
	lock, err := datadir.AcquireLock(o.Env, o.Config.DataDir)
	if err != nil {
		return &DirectoryError{err}
	}
	defer func() { err = errors.Join(err, lock.Release()) }()
	if err := datadir.FinishRecovery(o.Env, o.Config.DataDir); err != nil {
		return &DirectoryError{err}
	}
	o.Logger.Info("starting", "version", o.Version, "nodeId", int(id.NodeID), "roles", o.Config.roles(), "listeners", o.Config.addresses(),
		"dataDir", o.Config.DataDir, "clusterId", id.ClusterID, "directoryId", id.DirectoryID.String(), "pid", os.Getpid())
	o.files.log(o.Logger)
	o.protectDataDir()
	closeAudit, err := o.openAuthorization()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, closeAudit()) }()
	err = o.serve(ctx, id)
	if err != nil {
		o.Logger.Error("stopped because of an error", "error", err)
	} else {
		o.Logger.Info("stopped")
	}
	if errors.As(err, new(*datadir.PendingError)) {
		o.node.finish(err)
		datadir.Await(err)
	}
	return err
}

// part is a running service.
type part struct {
	cancel context.CancelFunc
	done   chan struct{}
	err    error // set when done is closed
}

// begin runs f on a new goroutine. The context of f ends only when stop is called, not when ctx ends. When f has
// returned, the goroutine sends to ended.
func begin(ctx context.Context, f func(context.Context) error, ended chan<- struct{}) *part {
	own, cancel := context.WithCancel(context.WithoutCancel(ctx))
	p := &part{cancel: cancel, done: make(chan struct{})}
	go func() {
		defer close(p.done)
		if p.err = f(own); p.err == nil && own.Err() == nil {
			p.err = errors.New("node: a role ended unexpectedly")
		}
		ended <- struct{}{}
	}()
	return p
}

func (p *part) stop() error {
	p.cancel()
	<-p.done
	return p.err
}

// serve runs the roles and the HTTP listener. When ctx ends or one of them returns, serve stops all of them in this
// order: the broker, the controller, HTTP.
func (o RunOptions) serve(ctx context.Context, id Identity) error {
	if o.newServices == nil {
		o.newServices = o.services
	}
	services, err := o.newServices(id)
	if err != nil {
		return err
	}
	registry := prometheus.NewRegistry()
	registry.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	build := prometheus.NewGauge(prometheus.GaugeOpts{
		Name: "quorate_build_info", Help: "Always 1. The label contains the version of the program.", ConstLabels: prometheus.Labels{"version": o.Version},
	})
	build.Set(1)
	registry.MustRegister(build, o.certificates, panicCounter(o.Panics))
	for _, s := range services {
		if err := s.Register(registry); err != nil {
			return fmt.Errorf("register metrics: %w", err)
		}
	}
	o.reportInsecure(registry)
	o.node.services, o.node.registry = services, registry
	listener, err := o.listenHTTP(ctx) // listen first, so that a port in use leaves the data directory unchanged
	if err != nil {
		return err
	}
	ended := make(chan struct{}, len(services)+1) // a buffer for every service, so that no sender blocks
	var parts []*part
	for _, s := range services {
		parts = append(parts, begin(ctx, s.Run, ended))
	}
	if listener != nil {
		parts = append(parts, begin(ctx, func(ctx context.Context) error {
			return o.serveWeb(ctx, id, listener, services, registry)
		}, ended))
	}
	select {
	case <-ctx.Done():
		o.Logger.Info("stopping", "reason", context.Cause(ctx))
	case <-ended:
	}
	close(o.node.stopping)
	bound := time.AfterFunc(o.stopMax(ctx), func() {
		late := fmt.Errorf("the node did not stop within %v; check whether its disk responds", o.stopMax(ctx))
		o.fatal(late)
		o.node.finish(late)
	})
	defer bound.Stop()
	var errs []error
	for _, p := range parts {
		errs = append(errs, p.stop())
	}
	return errors.Join(errs...)
}

func panicCounter(c *panics.Catcher) prometheus.Collector {
	return prometheus.NewCounterFunc(prometheus.CounterOpts{
		Name: "quorate_request_panics_total", Help: "Requests that have failed because of a panic. Each of them is a bug.",
	}, func() float64 { return float64(c.Count()) })
}

// stopMax returns the time limit for stopping.
func (o RunOptions) stopMax(ctx context.Context) time.Duration {
	if context.Cause(ctx) == ErrSupervisorGone {
		return orphanStopMax
	}
	return min(o.Config.Values().Duration("controlled.shutdown.max.wait.ms"), math.MaxInt64-stopSlack) + stopSlack
}

// readiness combines the readiness of all roles: the node is ready if every role is ready.
func readiness(services []service) Readiness {
	return func() (why, notice string) {
		for _, s := range services {
			if ok, reason := s.Ready(); !ok {
				return reason, ""
			}
			if n, ok := s.(interface{ Notice() string }); ok {
				notice = cmp.Or(notice, n.Notice())
			}
		}
		return "", notice
	}
}

// roles returns the roles as text for the log.
func (c *Config) roles() string {
	var out []string
	for _, r := range c.Roles {
		out = append(out, string(r))
	}
	return strings.Join(out, ",")
}

func (c *Config) addresses() string {
	var out []string
	for _, l := range c.AdvertisedListeners {
		out = append(out, l.Name+"://"+Address(l))
	}
	return strings.Join(out, ",")
}
