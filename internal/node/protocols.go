package node

import (
	"context"
	"log/slog"
	"net"
	"time"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/loglimit"
	"github.com/quorate/quorate/internal/protocol"
)

// foreignInterval is the shortest time between two warnings about the same client that uses the wrong port.
const foreignInterval = 10 * time.Minute

// closeForeign returns a copy of e whose GRPC, RAFT and HTTP listeners close a connection if the client uses the
// protocol of another listener. The client listeners do not change, because the broker itself checks the protocol there.
func closeForeign(e *env.Env, c *Config, logger *slog.Logger) *env.Env {
	closing := *e
	closing.Network = &exclusiveNetwork{Network: e.Network, config: c, warnings: loglimit.New(logger, e.Clock.Now, foreignInterval)}
	return &closing
}

// exclusiveNetwork is a network whose listeners accept only their own protocol, except the client listeners.
type exclusiveNetwork struct {
	env.Network
	config   *Config
	warnings *loglimit.Logger
}

func (n *exclusiveNetwork) Listen(ctx context.Context, address string) (net.Listener, error) {
	l, err := n.Network.Listen(ctx, address)
	if err != nil {
		return nil, err
	}
	for _, own := range n.config.Listeners {
		if Address(own) == address && !image.IsClientListener(own.Name) && !n.config.acceptsTLS(own.Name) {
			var also []protocol.Protocol
			if own.Name == GRPCListener && n.config.Has(Controller) {
				also = append(also, protocol.Kafka)
			}
			return protocol.Only(protocol.Protocol(own.Name), l, func(peer net.Addr, speaks protocol.Protocol) { n.warn(own.Name, peer, speaks) }, also...), nil
		}
	}
	return l, nil
}

// acceptsTLS reports whether the GRPC, RAFT or HTTP listener accepts TLS. Its handshake then checks the first byte.
func (c *Config) acceptsTLS(listener string) bool {
	if listener == HTTPListener {
		return c.servesHTTPS()
	}
	return c.nodesHaveTLS()
}

func (n *exclusiveNetwork) warn(listener string, peer net.Addr, speaks protocol.Protocol) {
	host, _, _ := net.SplitHostPort(peer.String())
	n.warnings.Warn(listener+string(speaks)+host, "connection closed: the client uses the protocol of another listener", "listener", listener,
		"peer", peer.String(), "speaks", string(speaks), "action", protocol.Action(speaks, n.config.AdvertisedListeners))
}
