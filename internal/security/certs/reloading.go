package certs

import (
	"context"
	"net"

	"github.com/quorate/quorate/internal/env"
)

// Reloading returns a network that reloads the store before each connection. It replaces [Store.Run] in clients. It
// returns plain for a nil *Store.
func (s *Store) Reloading(plain env.Network) env.Network {
	if s == nil {
		return plain
	}
	return reloading{plain, s}
}

type reloading struct {
	env.Network
	store *Store
}

func (r reloading) Dial(ctx context.Context, address string) (net.Conn, error) {
	_ = r.store.reload(false) // after an error, the previous content stays in use
	return r.Network.Dial(ctx, address)
}
