package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/quorate/quorate/broker/sasl"
	"github.com/quorate/quorate/internal/env"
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

// Web is the HTTP listener of a node, for [RunOptions.Console].
type Web struct {
	// Mux receives the pages. Each pattern needs a row in the table of rights. [ViewerOf] returns the sender of a request.
	Mux       *http.ServeMux
	Env       *env.Env
	Config    *Config
	ClusterID string
	// Controllers contains GRPC addresses, and TLS is the store for connections to other nodes, or nil.
	Controllers []string
	TLS         *certs.Store
	HTTPS       bool
}

// serveWeb serves the HTTP listener until ctx ends: probes and metrics, and the console at all other paths.
func (o RunOptions) serveWeb(ctx context.Context, id Identity, listener net.Listener, services []service, registry *prometheus.Registry) (err error) {
	mux := httpHandler(readiness(services), registry, o.Config.Values().Bool("http.pprof.enable"))
	if o.Console == nil {
		mux.Handle("/", http.NotFoundHandler())
	} else {
		pages, failure := o.Console(Web{
			Mux: mux, Env: o.Env, Config: o.Config, ClusterID: id.ClusterID,
			Controllers: o.Config.bootstrap(), TLS: o.certificates.nodes, HTTPS: o.Config.servesHTTPS(),
		})
		if failure != nil {
			return errors.Join(failure, listener.Close())
		}
		defer func() { err = errors.Join(err, pages.Close()) }()
	}
	gate := &httpGate{mux: mux, image: services[0].Metadata, authorizer: o.authorizer, audit: o.audit}
	if o.Config.Values().Bool("http.authentication") {
		gate.passwords = sasl.NewPasswords(o.Env.Clock)
	}
	conns := new(httpConns)
	registry.MustRegister(conns.collector())
	return serveHTTP(ctx, listener, gate, conns, o.Logger)
}
