package quorum

import (
	"context"
	"errors"
	"syscall"
	"time"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/client"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/security/certs"
)

// probeMax limits an attempt to connect to the listener of another program.
const probeMax = time.Second

// prober connects to the probe address of a broker, to find out whether a process listens there.
type prober struct {
	// nodes reaches the GRPC listeners of Quorate's brokers, with TLS if the cluster uses it. plain reaches all others.
	nodes, plain env.Network
}

func (n *Node) prober(peer certs.Target) prober {
	return prober{nodes: n.cfg.TLS.Network(n.cfg.Env.Network, peer), plain: n.cfg.Env.Network}
}

// probesNode reports whether the probe address of a broker is the GRPC listener of a Quorate node.
func probesNode(b image.Broker) bool { return b.Pool == "" && b.ProbeAddress() == b.Address("GRPC") }

// isRefused reports whether the broker's host refuses connections to the address.
func (p prober) isRefused(ctx context.Context, b image.Broker) bool {
	if probesNode(b) {
		return client.IsRefused(ctx, p.nodes, b.ProbeAddress())
	}
	return errors.Is(p.connect(ctx, b), syscall.ECONNREFUSED)
}

// accepts reports whether the address accepts a connection in time.
func (p prober) accepts(ctx context.Context, b image.Broker) bool {
	if probesNode(b) {
		return client.Accepts(ctx, p.nodes, b.ProbeAddress())
	}
	return p.connect(ctx, b) == nil
}

// connect opens a connection and closes it. It sends nothing, because the protocol of the listener is unknown.
func (p prober) connect(ctx context.Context, b image.Broker) error {
	ctx, cancel := context.WithTimeout(ctx, probeMax)
	defer cancel()
	conn, err := p.plain.Dial(ctx, b.ProbeAddress())
	if err == nil {
		conn.Close()
	}
	return err
}
