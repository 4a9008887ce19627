package client

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"

	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"

	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/security/certs"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// Controller describes the active controller, as it reports itself.
type Controller struct {
	ID int32
	// Address is the host:port of the controller's GRPC listener.
	Address string
	// ControllerEpoch is the Raft term in which the controller became active.
	ControllerEpoch uint64
	// Lineage is the lineage of the controller's metadata log. A lineage is the history of the log since the last
	// offline recovery of the quorum. Each recovery increases the number.
	Lineage int32
}

// Client sends requests to the active controller. It finds this controller, and finds the new one after a change.
type Client struct {
	cfg    Config
	logger *slog.Logger
	conns  conns
	dials  *dials

	ctx    context.Context // ends when Close is called
	cancel context.CancelFunc
	wg     sync.WaitGroup // rounds

	// newest is the highest lineage (see Controller.Lineage) that any controller has reported.
	newest atomic.Int32

	mu      sync.Mutex
	learned []string    // addresses from answers, newest answers first
	active  *Controller // nil while unknown
	epoch   rank        // the highest rank of all controllers that were used
	round   *round      // the current search
	closed  bool
	// home is the newest status from the quorum that the client uses, or nil. See [Client.Pin] for pinned.
	home   *nodeStatus
	pinned bool
	// foreign contains addresses that belong to another cluster, with the id of that cluster. Each was logged once.
	foreign map[string]string
}

// New returns a client. It opens connections only when they are needed.
func New(cfg Config) (*Client, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	cfg.Controllers = slices.Clone(cfg.Controllers)
	logger := cfg.Logger
	if logger == nil {
		logger = slog.New(slog.DiscardHandler)
	}
	dials := &dials{results: make(map[string]dialOutcome)}
	ctx, cancel := context.WithCancel(context.Background())
	c := &Client{cfg: cfg, logger: logger, foreign: make(map[string]string), dials: dials, ctx: ctx, cancel: cancel}
	c.conns = conns{options: c.dialOptions, open: make(map[destination]*grpc.ClientConn)}
	return c, nil
}

// ConfigOf returns the configuration of a client. Its Logger is never nil.
func ConfigOf(c *Client) Config {
	cfg := c.cfg
	cfg.Controllers, cfg.Logger = slices.Clone(cfg.Controllers), c.logger
	return cfg
}

func (c *Client) dialOptions(node certs.Target) []grpc.DialOption {
	network := recordingNetwork{c.cfg.TLS.Network(c.cfg.Network, node.WithGRPC()), c.dials}
	return append(append(DialOptions(network), grpc.WithStatsHandler(sentMark{})), c.lineageOptions()...)
}

// Close closes all connections and waits for the client's goroutines. Requests in flight fail.
func (c *Client) Close() error {
	c.mu.Lock()
	c.closed = true
	c.mu.Unlock()
	c.cancel()
	c.wg.Wait()
	c.conns.close()
	return nil
}

// Conn is like [Client.ConnTo], but accepts any node of the cluster. Use it only for reads whose results are displayed.
func (c *Client) Conn(address string) (*grpc.ClientConn, error) {
	return c.ConnTo(certs.AnyNode, address)
}

// ConnTo returns a connection to the GRPC listener at an address. With TLS, calls fail unless the listener has the
// certificate of the node. The client owns the connection, so the caller must not close it.
func (c *Client) ConnTo(node certs.Target, address string) (*grpc.ClientConn, error) {
	if c.cfg.TLS.DialsPlain() {
		node = certs.AnyNode // one connection for each address is enough
	}
	return c.conns.get(destination{address, node})
}

// Known returns the known addresses of controllers: first the configured ones, then those that controllers have
// reported.
func (c *Client) Known() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	all := slices.Clone(c.cfg.Controllers)
	for _, a := range c.learned {
		if len(all) < controllersMax && !slices.Contains(all, a) {
			all = append(all, a)
		}
	}
	return all
}

// Observe records which controller is active, according to a response to a heartbeat or a metadata stream. If this
// controller is newer than the one that the client uses, the next request first searches for the active controller
// again. A controller is newer if it has a newer lineage, or the same lineage and a higher controller epoch.
func (c *Client) Observe(a *controllerpb.ActiveController) {
	c.recordLineage(a.GetLineage())
	if a.GetAddress() == "" {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.learn(a.GetAddress())
	if c.active != nil && rankOf(a).above(c.active.rank()) {
		c.active = nil
	}
}

// learn stores reported addresses, newest first. The caller must hold the lock.
func (c *Client) learn(addresses ...string) {
	for _, a := range addresses {
		if a == "" || slices.Contains(c.cfg.Controllers, a) {
			continue
		}
		if i := slices.Index(c.learned, a); i >= 0 {
			c.learned = slices.Delete(c.learned, i, i+1)
		}
		c.learned = slices.Insert(c.learned, 0, a)
	}
	c.learned = c.learned[:min(len(c.learned), controllersMax)]
}

// Cached returns the last known active controller without a request. It returns false if there is none.
func (c *Client) Cached() (Controller, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.active == nil {
		return Controller{}, false
	}
	return *c.active, true
}

// Active returns the active controller. If none is known, it asks the controllers repeatedly until the context ends.
// The error is then [ErrNoController], and contains the last response of each controller. If the client has no right to
// ask, Active returns the [*Refusal] at once.
func (c *Client) Active(ctx context.Context) (Controller, error) {
	var said error
	wait := roundWaitMin
	for rounds := 0; ; rounds++ {
		if a, ok := c.Cached(); ok {
			return a, nil
		}
		a, err := c.locate(ctx, rounds)
		if _, denied := AsRefusal(err); err == nil || denied || errors.Is(err, ErrClosed) {
			return a, err
		}
		if said == nil || ctx.Err() == nil {
			said = err
		}
		if !env.Sleep(ctx, wait) {
			return Controller{}, said
		}
		wait = min(2*wait, roundWaitMax)
	}
}

// follow makes a the controller to which the client sends requests.
func (c *Client) follow(a Controller, status *nodeStatus) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.home == nil {
		c.home = status
	}
	if c.active == nil || *c.active != a {
		c.logger.Debug("following the active controller", "id", a.ID, "address", a.Address, "controllerEpoch", a.ControllerEpoch)
	}
	c.active = &a
	c.epoch = c.epoch.orHigher(a.rank())
}

// forgetDisconnected forgets the active controller if its connection has ended. Another controller may listen at its
// address now.
func (c *Client) forgetDisconnected() {
	if a, ok := c.Cached(); ok {
		if cc, err := c.ConnTo(certs.AnyController, a.Address); err == nil && cc.GetState() != connectivity.Ready {
			c.forget(a)
		}
	}
}

// forget is called for a controller that has refused a request because it is not active, or has not answered. If the
// client still uses this controller, the next request searches for the active controller again.
func (c *Client) forget(a Controller) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.active != nil && *c.active == a {
		c.active = nil
	}
}
