package dev

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"strconv"

	"github.com/quorate/quorate/internal/env"
)

// Limits of the search for free ports.
const (
	freePortMin     = 10000
	freePortTries   = 2000
	ephemeralFile   = "/proc/sys/net/ipv4/ip_local_port_range"
	ephemeralLow    = 32768
	ephemeralHigh   = 60999
	freePortsAtEnd  = 1000
	defaultPortsEnd = PortBaseDefault + 4*portsApart
)

// reservedPorts holds open listeners on the ports that were chosen for the nodes. No other process can use these ports
// before the nodes start.
type reservedPorts struct{ listeners map[string]net.Listener }

// free returns an address with a free port, and listens on it to reserve it. The port is outside the range from which
// the system takes ports for outgoing connections.
func (r *reservedPorts) free(e *env.Env) (string, error) {
	low, high := ephemeralRange()
	for range freePortTries {
		port := freePortMin + rand.IntN(portMax-freePortMin)
		if port >= low && port <= high || port < defaultPortsEnd {
			continue
		}
		address := net.JoinHostPort(host, strconv.Itoa(port))
		if _, taken := r.listeners[address]; !taken && r.listen(e, address) == nil {
			return address, nil
		}
	}
	return "", fmt.Errorf("no free port found outside %d to %d; select the ports with --port-base", low, high)
}

func (r *reservedPorts) release() error {
	var errs []error
	for _, l := range r.listeners {
		errs = append(errs, l.Close())
	}
	r.listeners = nil
	return errors.Join(errs...)
}

// ephemeralRange returns the range from which the system takes ports for outgoing connections. It returns Linux's
// default if the range cannot be read, or if it leaves too few other ports.
func ephemeralRange() (low, high int) {
	data, err := os.ReadFile(ephemeralFile)
	if err == nil {
		_, err = fmt.Sscan(string(data), &low, &high)
	}
	if err != nil || low-freePortMin < freePortsAtEnd && portMax-high < freePortsAtEnd {
		return ephemeralLow, ephemeralHigh
	}
	return low, high
}

// hold listens on the addresses of a node to reserve them. It returns an error if another process, or another node of the
// cluster, uses one of them.
func (r *reservedPorts) hold(e *env.Env, n Node) error {
	for _, address := range n.Addresses.all() {
		if err := r.listen(e, address); err != nil {
			return fmt.Errorf("address %s of %s %d is in use (%w); stop the process that uses it, or select other ports with --port-base (0 selects free ports); an existing cluster keeps its ports, so use a new --dir too",
				address, n.role(), n.ID, err)
		}
	}
	if n.listen == "" {
		return nil
	}
	return r.holdExternal(e, n.listen)
}

// holdExternal reserves an address for external clients.
func (r *reservedPorts) holdExternal(e *env.Env, address string) error {
	if err := r.listen(e, address); err != nil {
		return fmt.Errorf("--listen: address %s is in use by another process or by a node of this cluster (%w); select another port", address, err)
	}
	return nil
}

// listen reserves an address, unless it is already reserved.
func (r *reservedPorts) listen(e *env.Env, address string) error {
	if _, ok := r.listeners[address]; ok {
		return nil
	}
	l, err := e.Network.Listen(context.Background(), address)
	if err != nil {
		return err
	}
	if r.listeners == nil {
		r.listeners = map[string]net.Listener{}
	}
	r.listeners[address] = l
	return nil
}
