package node

import (
	"context"
	"errors"
	"fmt"
	"net"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/quorate/quorate/broker/sasl"
	"github.com/quorate/quorate/cmd/quorate/console"
	"github.com/quorate/quorate/internal/loglimit"
	"github.com/quorate/quorate/internal/security"
	"github.com/quorate/quorate/internal/security/certs"
)

// listenHTTP opens the HTTP listener. It returns nil if the node has none.
func (o RunOptions) listenHTTP(ctx context.Context) (listener net.Listener, err error) {
	l, ok := o.Config.Listener(HTTPListener)
	if !ok {
		return nil, nil
	}
	var store *certs.Store
	if o.Config.servesHTTPS() {
		if store, err = o.certificates.open(HTTPListener); err != nil {
			return nil, err
		}
	}
	if listener, err = o.Env.Network.Listen(ctx, Address(l)); err != nil {
		return nil, fmt.Errorf("listen for HTTP on %s: %w; free the port or correct listeners", Address(l), err)
	}
	warnings := loglimit.New(o.Logger, o.Env.Now, foreignInterval)
	return store.Listen(listener, httpHandshakesMax, func(peer net.Addr, err error) {
		caller := security.Caller{Principal: security.Anonymous, Address: security.AddressOf(peer), Listener: HTTPListener}
		if o.audit != nil {
			o.audit.Refused(caller, "TLS handshake", err.Error())
		} else {
			warnings.Warn(security.HostRange(caller.Address).String(), "TLS handshake failed", "listener", HTTPListener, "peer", peer.String(), "error", err)
		}
	}), nil
}

func (c *Config) servesHTTPS() bool { return c.Values().Text("http.security.protocol") == ssl }

// serveWeb serves the HTTP listener until ctx ends: probes and metrics, and the web console at all other paths. The console
// also forwards requests for faults, if the supervisor accepts them.
func (o RunOptions) serveWeb(ctx context.Context, id Identity, listener net.Listener, services []service, registry *prometheus.Registry) error {
	cfg := console.Config{Env: o.Env, NodeID: int(id.NodeID), Controllers: o.Config.bootstrap(), ClusterID: id.ClusterID, TLS: o.certificates.nodes}
	cfg.HTTPS = o.Config.servesHTTPS()
	if o.faults != nil {
		cfg.Faults = o.faults.forward()
	}
	pages, err := console.New(cfg)
	if err != nil {
		return errors.Join(err, listener.Close())
	}
	var hosts []string
	if l, ok := o.Config.Advertised(HTTPListener); ok {
		hosts = append(hosts, l.Host)
	}
	mux := httpHandler(readiness(services), registry, o.Config.Values().Bool("http.pprof.enable"))
	mux.Handle("/", console.Guard(hosts, pages))
	mux.Handle(FaultsPath, console.Guard(hosts, pages)) // this path needs other rights
	gate := &httpGate{mux: mux, image: services[0].Metadata, authorizer: o.authorizer, audit: o.audit}
	if o.Config.Values().Bool("http.authentication") {
		gate.passwords = sasl.NewPasswords(o.Env.Clock)
	}
	conns := new(httpConns)
	registry.MustRegister(conns.collector())
	err = serveHTTP(ctx, listener, gate, conns, o.Logger)
	return errors.Join(err, pages.Close())
}
