package env

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"
)

const (
	// LookupMax limits one lookup of a host name. The default of resolv.conf waits 5 s for each of up to three name
	// servers, and tries them twice.
	LookupMax = 30 * time.Second
	// lookupSlow is the time after which a connection attempt uses the previous addresses of a name.
	lookupSlow = 100 * time.Millisecond
	// namesMax limits the names whose addresses are kept.
	namesMax = 4096
	// nextAddressAfter is the time after which the next address of a name is tried too (RFC 8305, 5).
	nextAddressAfter = 250 * time.Millisecond
)

// hostNames belongs to the process, like the resolver that it uses.
var hostNames = &nameCache{lookup: func(ctx context.Context, host string) ([]netip.Addr, error) {
	return net.DefaultResolver.LookupNetIP(ctx, "ip", host)
}}

// nameCache keeps slow name servers from failing every connection attempt. Each attempt starts a lookup, unless one is in
// progress. The lookup continues when the attempt ends. If it is slow, attempts use the result of the previous one.
type nameCache struct {
	lookup func(ctx context.Context, host string) ([]netip.Addr, error)

	mu    sync.Mutex
	names map[string]*hostName
}

// hostName is the state of one name. The mutex of the cache protects it.
type hostName struct {
	addresses []netip.Addr
	err       error
	pending   chan struct{} // closed at the end of the lookup in progress; nil if there is none
	slow      bool          // the last lookup took longer than lookupSlow
	firstEnd  time.Time     // the end of the first lookup, or zero
}

// resolve returns the addresses of a name.
func (c *nameCache) resolve(ctx context.Context, host string) ([]netip.Addr, error) {
	n, before := c.refresh(host)
	var patience <-chan time.Time
	if len(before.addresses) > 0 {
		if before.slow {
			return before.addresses, nil
		}
		timer := time.NewTimer(lookupSlow)
		defer timer.Stop()
		patience = timer.C
	}
	select {
	case <-before.pending:
	case <-patience:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(n.addresses) > 0 {
		return n.addresses, nil
	}
	return nil, n.err
}

// refresh starts a lookup unless one is in progress. It returns the state of the name, and a copy of it.
func (c *nameCache) refresh(host string) (*hostName, hostName) {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := c.names[host]
	if n == nil {
		if c.names == nil || len(c.names) >= namesMax {
			c.names = make(map[string]*hostName)
		}
		n = new(hostName)
		c.names[host] = n
	}
	if n.pending == nil {
		n.pending = make(chan struct{})
		go c.run(host, n)
	}
	return n, *n
}

func (c *nameCache) run(host string, n *hostName) {
	ctx, cancel := context.WithTimeout(context.Background(), LookupMax)
	defer cancel()
	begun := time.Now()
	addresses, err := c.lookup(ctx, host)
	c.mu.Lock()
	defer c.mu.Unlock()
	// A name server that does not answer says nothing about the name, so the previous addresses stay.
	if dns := (*net.DNSError)(nil); err == nil || errors.As(err, &dns) && dns.IsNotFound {
		n.addresses = addresses
	}
	n.err, n.slow = err, time.Since(begun) > lookupSlow
	if n.firstEnd.IsZero() {
		n.firstEnd = time.Now()
	}
	close(n.pending)
	n.pending = nil
}

// WatchLookup must be called before an attempt to connect to an address. If the attempt times out, the returned function
// reports whether it deserves more time: the first lookup of the host name was slow, and has succeeded since the call of
// WatchLookup. The function waits for this lookup. Only the network of the operating system starts lookups.
func WatchLookup(address string) (wasSlow func(context.Context) bool) {
	host, _, _ := net.SplitHostPort(address)
	since := time.Now()
	return func(ctx context.Context) bool { return hostNames.awaitFirst(ctx, host, since) }
}

func (c *nameCache) awaitFirst(ctx context.Context, host string, since time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := c.names[host]
	if n == nil {
		return false
	}
	if pending := n.pending; n.firstEnd.IsZero() {
		c.mu.Unlock()
		select {
		case <-pending:
		case <-ctx.Done():
		}
		c.mu.Lock()
	}
	return n.slow && len(n.addresses) > 0 && n.firstEnd.After(since)
}

// dial connects to an address host:port with d, and gets the addresses of a host name from the cache.
func (c *nameCache) dial(ctx context.Context, d *net.Dialer, address string) (net.Conn, error) {
	host, port, _ := net.SplitHostPort(address)
	if _, err := netip.ParseAddr(host); err == nil || host == "" {
		return d.DialContext(ctx, "tcp", address)
	}
	addresses, err := c.resolve(ctx, host)
	if local, ok := d.LocalAddr.(*net.TCPAddr); ok && !local.IP.IsUnspecified() {
		addresses = slices.DeleteFunc(slices.Clone(addresses), func(a netip.Addr) bool { return a.Unmap().Is4() != (local.IP.To4() != nil) })
	}
	if err == nil && len(addresses) == 0 {
		err = &net.AddrError{Err: "no suitable address found", Addr: host}
	}
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: err}
	}
	attempts := make([]dialFunc, len(addresses))
	for i, a := range addresses {
		attempts[i] = func(ctx context.Context) (net.Conn, error) {
			return d.DialContext(ctx, "tcp", net.JoinHostPort(a.Unmap().String(), port))
		}
	}
	return dialFirst(ctx, nextAddressAfter, attempts...)
}
