package broker

import (
	"context"
	"errors"
	"fmt"
	"net"

	"github.com/quorate/quorate/broker/kafka"
	"github.com/quorate/quorate/broker/sasl"
)

// listeners are the open listeners of a broker.
type listeners struct {
	clients []kafka.Listener
	grpc    net.Listener // nil if the broker is attached
}

// listen opens all listeners. Run calls it first, so that a port that is already in use causes an error before anything
// changes on disk.
func (b *Broker) listen(ctx context.Context) (ls listeners, err error) {
	open := func(name, address string) net.Listener {
		if err != nil {
			return nil
		}
		l, lerr := b.env.Network.Listen(ctx, address)
		if lerr != nil {
			err = fmt.Errorf("broker: %s listener on %s: %w; free the port or set listeners", name, address, lerr)
		}
		return l
	}
	for _, c := range b.cfg.clientListeners() {
		var logins *sasl.Authenticator
		if c.SASL != nil && err == nil {
			if logins, err = sasl.Open(ctx, *c.SASL, b.env, b.log); err != nil {
				err = fmt.Errorf("broker: %s listener: %w", c.Name, err)
			}
		}
		if l := open(c.Name, c.Address); l != nil {
			ls.clients = append(ls.clients, kafka.Listener{Listener: l, Name: c.Name, TLS: c.TLS, SASL: logins})
		}
	}
	if !b.cfg.Attached {
		if l := open(listenerGRPC, b.cfg.GRPCAddress); l != nil {
			ls.grpc = b.gate().Listen(l, &b.connections, b.cfg.GRPCConnectionsMax)
		}
	}
	if err != nil {
		return listeners{}, errors.Join(err, ls.close())
	}
	return ls, nil
}

// close closes all listeners. It is called if nothing uses them yet.
func (ls listeners) close() error {
	errs := []error{ls.closeClients()}
	if ls.grpc != nil {
		errs = append(errs, ls.grpc.Close())
	}
	return errors.Join(errs...)
}

func (ls listeners) closeClients() error {
	var errs []error
	for _, l := range ls.clients {
		errs = append(errs, l.Close())
	}
	return errors.Join(errs...)
}
