package faultenv

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/quorate/quorate/internal/env"
)

const (
	backlogMax   = 128              // connections that wait to be accepted
	inFlightMax  = 1 << 20          // bytes in flight in one direction before the writer blocks
	everyHost    = "*"              // matches every host in rules
	dropBytesMax = 16 << 10         // number of bytes after which Drop closes a connection at the latest
	dialMax      = 10 * time.Second // time after which a connection attempt fails
	refusalDelay = time.Millisecond // time after which a connection attempt is refused
	firstFree    = 40000            // first port that is assigned for port 0
	networkLabel = "faultenv"       // network name of the addresses
)

type direction struct{ from, to string }

type rule struct {
	cut        bool
	delay      time.Duration
	jitter     time.Duration
	closeAfter int // bytes after which a connection is closed, or 0
	drop       bool
}

// Network simulates a network in memory. Its hosts have names, and the rules for connections refer to these names, not
// to addresses. Each node should use its own host.
type Network struct {
	mu        sync.Mutex
	listeners map[string]*listener
	down      map[string]bool
	rules     map[direction]rule
	changed   chan struct{} // closed and replaced with each change of the rules
	changes   atomic.Uint64 // number of changes of the rules, from 1
	links     map[*link]struct{}
	nextPort  int
	wg        sync.WaitGroup
}

// NewNetwork returns a network without any rules.
func NewNetwork() *Network {
	n := &Network{
		listeners: make(map[string]*listener),
		down:      make(map[string]bool),
		rules:     make(map[direction]rule),
		changed:   make(chan struct{}),
		links:     make(map[*link]struct{}),
		nextPort:  firstFree,
	}
	n.changes.Store(1)
	return n
}

// Host returns the network as the host with this name sees it.
func (n *Network) Host(name string) env.Network { return &host{network: n, name: name} }

// Cut stops the delivery of data from one host to another. The other direction still works. "*" matches every host.
func (n *Network) Cut(from, to string) { n.change(from, to, func(r *rule) { r.cut = true }) }

// Heal ends a cut. The data that was sent during the cut is then delivered.
func (n *Network) Heal(from, to string) { n.change(from, to, func(r *rule) { r.cut = false }) }

// Partition cuts both directions between two hosts.
func (n *Network) Partition(a, b string) { n.Cut(a, b); n.Cut(b, a) }

// Isolate cuts both directions between one host and all others.
func (n *Network) Isolate(name string) { n.Partition(name, everyHost) }

// HealAll removes all rules that Cut, Delay and CloseAfter have set.
func (n *Network) HealAll() {
	n.mu.Lock()
	defer n.mu.Unlock()
	clear(n.rules)
	n.wakeLocked()
}

// Delay delays all data from one host to another by d.
func (n *Network) Delay(from, to string, d time.Duration) {
	n.change(from, to, func(r *rule) { r.delay = d })
}

// CloseAfter closes the first connection on which the given number of bytes has been sent from one host to another. The
// connection may be closed in the middle of a message. Only one connection is closed.
func (n *Network) CloseAfter(from, to string, bytes int) {
	n.change(from, to, func(r *rule) { r.closeAfter = bytes })
}

// Drop closes each connection between two hosts after a random number of bytes has been sent from one to the other,
// also the connections that replace them.
func (n *Network) Drop(from, to string) { n.change(from, to, func(r *rule) { r.drop = true }) }

// LinkRule is a rule for the data that one host sends to another. "*" matches every host.
type LinkRule struct {
	From string `json:"from"`
	To   string `json:"to"`
	// Cut, Delay and Drop have the effect of the methods of [Network] with these names.
	Cut   bool          `json:"cut,omitempty"`
	Delay time.Duration `json:"delay,omitempty"`
	Drop  bool          `json:"drop,omitempty"`
	// Jitter delays each write by a further random time up to this maximum. Messages on different connections then
	// overtake each other. The bytes of one connection stay in order, as with TCP.
	Jitter time.Duration `json:"jitter,omitempty"`
}

// SetRules replaces all rules in one step. So a cut that is also in the new rules is not interrupted.
func (n *Network) SetRules(rules []LinkRule) {
	n.mu.Lock()
	defer n.mu.Unlock()
	clear(n.rules)
	for _, l := range rules {
		r := n.rules[direction{l.From, l.To}]
		r.cut, r.delay, r.drop = r.cut || l.Cut, max(r.delay, l.Delay), r.drop || l.Drop
		r.jitter = max(r.jitter, l.Jitter)
		n.rules[direction{l.From, l.To}] = r
	}
	n.wakeLocked()
}

// Sever closes the existing connections between two hosts. "*" matches every host.
func (n *Network) Sever(a, b string) {
	for _, l := range n.linksOf(a, b) {
		l.kill()
	}
}

// Down simulates the end of a host's process with kill -9. The listeners and connections of the host are closed, and
// new connections to it are refused.
func (n *Network) Down(name string) {
	n.mu.Lock()
	n.down[name] = true
	var gone []*listener
	for _, l := range n.listeners {
		if l.host == name {
			gone = append(gone, l)
		}
	}
	n.mu.Unlock()
	for _, l := range gone {
		l.Close()
	}
	n.Sever(name, everyHost)
}

// Up allows listeners and connections of a host again after Down.
func (n *Network) Up(name string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.down, name)
	n.wakeLocked()
}

// Close closes all connections and listeners, and waits for the network's goroutines.
func (n *Network) Close() {
	n.mu.Lock()
	var gone []*listener
	for _, l := range n.listeners {
		gone = append(gone, l)
	}
	n.mu.Unlock()
	for _, l := range gone {
		l.Close()
	}
	n.Sever(everyHost, everyHost)
	n.wg.Wait()
}

func (n *Network) change(from, to string, f func(*rule)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	key := direction{from, to}
	r := n.rules[key]
	f(&r)
	n.rules[key] = r
	n.wakeLocked()
}

func (n *Network) wakeLocked() {
	close(n.changed)
	n.changed = make(chan struct{})
	n.changes.Add(1)
	for l := range n.links {
		l.streams[0].wake()
		l.streams[1].wake()
	}
}

// ruleFor returns the rule that applies to a direction, combined from all matching rules. The returned channel is
// closed when any rule changes.
func (n *Network) ruleFor(d direction) (rule, <-chan struct{}) {
	n.mu.Lock()
	defer n.mu.Unlock()
	var all rule
	for _, key := range []direction{d, {d.from, everyHost}, {everyHost, d.to}, {everyHost, everyHost}} {
		r := n.rules[key]
		all.cut = all.cut || r.cut
		all.delay = max(all.delay, r.delay)
		all.jitter = max(all.jitter, r.jitter)
		all.drop = all.drop || r.drop
		if all.closeAfter == 0 {
			all.closeAfter = r.closeAfter
		}
	}
	return all, n.changed
}

// takeClose removes the CloseAfter rules that apply to a direction. It is called when such a rule closes a connection,
// so that the rule does not close a second one.
func (n *Network) takeClose(d direction) {
	for _, key := range []direction{d, {d.from, everyHost}, {everyHost, d.to}, {everyHost, everyHost}} {
		n.change(key.from, key.to, func(r *rule) { r.closeAfter = 0 })
	}
}

func (n *Network) linksOf(a, b string) []*link {
	n.mu.Lock()
	defer n.mu.Unlock()
	is := func(pattern, name string) bool { return pattern == everyHost || pattern == name }
	var found []*link
	for l := range n.links {
		if (is(a, l.dialer) && is(b, l.listener)) || (is(b, l.dialer) && is(a, l.listener)) {
			found = append(found, l)
		}
	}
	return found
}

type host struct {
	network *Network
	name    string
}

// Listen implements env.Network. For port 0 it chooses a free port.
func (h *host) Listen(_ context.Context, address string) (net.Listener, error) {
	hostPart, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	n := h.network
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.down[h.name] {
		return nil, fmt.Errorf("listen %s: host %s is down", address, h.name)
	}
	if port == "0" {
		address = net.JoinHostPort(hostPart, strconv.Itoa(n.nextPort))
		n.nextPort++
	}
	if n.listeners[address] != nil {
		return nil, fmt.Errorf("listen %s: %w", address, syscall.EADDRINUSE)
	}
	l := &listener{network: n, host: h.name, address: address, backlog: make(chan net.Conn, backlogMax), closed: make(chan struct{})}
	n.listeners[address] = l
	return l, nil
}

// Dial implements env.Network. During a cut between the hosts, it waits until the cut ends, but at most for dialMax.
func (h *host) Dial(ctx context.Context, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, dialMax, syscall.ETIMEDOUT)
	defer cancel()
	n := h.network
	for {
		n.mu.Lock()
		l, selfDown, changed := n.listeners[address], n.down[h.name], n.changed
		n.mu.Unlock()
		if l == nil || selfDown {
			// franz-go repeats some attempts without a pause. Virtual time would stop if a refusal took no time.
			return nil, dialError(address, cmp.Or[error](wait(ctx, refusalDelay), syscall.ECONNREFUSED))
		}
		delay, cut := n.handshake(h.name, l.host)
		if !cut {
			if err := wait(ctx, delay); err != nil {
				return nil, dialError(address, err)
			}
			return l.connect(ctx, h.name)
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, dialError(address, context.Cause(ctx))
		}
	}
}

// handshake returns the delay of a new connection between two hosts, and whether a cut prevents it.
func (n *Network) handshake(from, to string) (delay time.Duration, cut bool) {
	there, _ := n.ruleFor(direction{from, to})
	back, _ := n.ruleFor(direction{to, from})
	return there.delay + back.delay, there.cut || back.cut
}

// dialError returns an error like those of package net. Kafka clients recognize it and repeat their requests.
func dialError(address string, err error) error {
	return &net.OpError{Op: "dial", Net: "tcp", Addr: addr(address), Err: err}
}

func wait(ctx context.Context, d time.Duration) error {
	if d == 0 {
		return ctx.Err()
	}
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

type listener struct {
	network *Network
	host    string
	address string
	backlog chan net.Conn
	once    sync.Once
	closed  chan struct{}
}

func (l *listener) connect(ctx context.Context, from string) (net.Conn, error) {
	dialed, accepted := l.network.connect(from, l.host, l.address)
	select {
	case <-l.closed:
	default:
		select {
		case l.backlog <- accepted:
			return dialed, nil
		case <-l.closed:
		case <-ctx.Done():
		}
	}
	dialed.link.kill()
	return nil, dialError(l.address, syscall.ECONNREFUSED)
}

// Accept implements net.Listener.
func (l *listener) Accept() (net.Conn, error) {
	select {
	case <-l.closed:
		return nil, net.ErrClosed
	default:
	}
	select {
	case c := <-l.backlog:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener.
func (l *listener) Close() error {
	l.once.Do(func() {
		l.network.mu.Lock()
		delete(l.network.listeners, l.address)
		l.network.mu.Unlock()
		close(l.closed)
		for {
			select {
			case c := <-l.backlog:
				c.Close()
			default:
				return
			}
		}
	})
	return nil
}

// Addr implements net.Listener.
func (l *listener) Addr() net.Addr { return addr(l.address) }

type addr string

func (addr) Network() string  { return networkLabel }
func (a addr) String() string { return string(a) }
