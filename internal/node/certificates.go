package node

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/security/certs"
)

// migrationReminderInterval is the time between two warnings that a node with a certificate still accepts plain text.
const migrationReminderInterval = time.Hour

var (
	certificateExpiry = prometheus.NewDesc("quorate_tls_certificate_expiry_seconds", "Time until the certificate of a listener expires.", []string{"listener"}, nil)
	reloadFailures    = prometheus.NewDesc("quorate_tls_reload_failures_total", "Reloads that found an invalid TLS file.", []string{"listener"}, nil)
)

// certificates holds the certificate stores of a node's listeners and keeps them up to date. Any goroutine may call its
// methods.
type certificates struct {
	// nodes is the store of the GRPC listener and of all outgoing gRPC connections. raft is the store for Raft. They are
	// nil without TLS.
	nodes, raft *certs.Store

	config    *Config
	clusterID string
	env       *env.Env
	logger    *slog.Logger

	ctx    context.Context // ends when close is called
	cancel context.CancelFunc
	wg     sync.WaitGroup

	mu     sync.Mutex
	stores map[string]*certs.Store // by listener
}

// openCertificates opens the stores for the connections between nodes. Each value from reload causes a reload of all
// stores. The caller must call close.
func openCertificates(c *Config, clusterID string, e *env.Env, logger *slog.Logger, reload <-chan struct{}) (cs *certificates, err error) {
	cs = &certificates{config: c, clusterID: clusterID, env: e, logger: logger, stores: map[string]*certs.Store{}}
	cs.ctx, cs.cancel = context.WithCancel(context.Background())
	if c.nodesHaveTLS() {
		if cs.nodes, err = cs.open(GRPCListener); err == nil && c.Has(Controller) {
			cs.raft, err = cs.open(RaftListener)
		}
	}
	if err != nil {
		cs.close()
		return nil, err
	}
	if cs.nodes != nil && cs.nodes.AcceptsPlain() {
		cs.wg.Go(cs.remindOfMigration)
	}
	cs.wg.Go(func() { cs.reloadOn(reload) })
	return cs, nil
}

// nodesHaveTLS reports whether the GRPC and RAFT listeners accept TLS.
func (c *Config) nodesHaveTLS() bool {
	return c.nodeProtocol() != nodesPlaintext || c.hasKeystore(GRPCListener)
}

// open returns the store of a listener that uses TLS. Errors are of type [*ConfigError].
func (cs *certificates) open(listener string) (*certs.Store, error) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if s := cs.stores[listener]; s != nil {
		return s, nil
	}
	s, err := cs.config.openStore(listener, cs.clusterID, cs.env, cs.logger)
	if err != nil {
		return nil, err
	}
	cs.stores[listener] = s
	cs.wg.Go(func() { s.Run(cs.ctx) })
	return s, nil
}

func (c *Config) openStore(listener, clusterID string, e *env.Env, logger *slog.Logger) (*certs.Store, error) {
	cfg, err := c.tlsConfig(listener, clusterID)
	if err != nil {
		return nil, &ConfigError{fmt.Errorf("listener %s uses TLS: %w", listener, err)}
	}
	cfg.Env, cfg.Logger = e, logger
	s, err := certs.Open(cfg)
	if err != nil {
		return nil, &ConfigError{fmt.Errorf("listener %s (ssl.keystore.location, ssl.truststore.location): %w", listener, err)}
	}
	return s, nil
}

func (cs *certificates) close() {
	cs.cancel()
	cs.wg.Wait()
}

func (cs *certificates) all() map[string]*certs.Store {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	return maps.Clone(cs.stores)
}

func (cs *certificates) reloadOn(reload <-chan struct{}) {
	for {
		select {
		case <-cs.ctx.Done():
			return
		case <-reload:
			for _, s := range cs.all() {
				_ = s.Reload() // it logs the error
			}
		}
	}
}

func (cs *certificates) remindOfMigration() {
	protocol, next := cs.config.nodeProtocol(), nodesSSL
	if protocol == nodesPlaintext {
		next = nodesPermissive
	}
	for again := true; again; again = env.Sleep(cs.ctx, migrationReminderInterval) {
		cs.logger.Warn("GRPC and RAFT still trust every peer that uses plain text", "protocol", protocol,
			"action", "when all nodes run with this configuration, set node.security.protocol="+next+" and restart them one by one")
	}
}

// Describe implements [prometheus.Collector].
func (cs *certificates) Describe(out chan<- *prometheus.Desc) {
	out <- certificateExpiry
	out <- reloadFailures
}

// Collect implements [prometheus.Collector].
func (cs *certificates) Collect(out chan<- prometheus.Metric) {
	for listener, s := range cs.all() {
		out <- prometheus.MustNewConstMetric(certificateExpiry, prometheus.GaugeValue, s.Expiry().Sub(cs.env.Now()).Seconds(), listener)
		out <- prometheus.MustNewConstMetric(reloadFailures, prometheus.CounterValue, float64(s.ReloadFailures()), listener)
	}
}
