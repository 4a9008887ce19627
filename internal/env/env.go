package env

import (
	"context"
	"net"
	"time"
)

// Env contains the network, the file system and the clock of one node.
type Env struct {
	Network Network
	FS      FS
	Clock   Clock
	// RaftStorage replaces the files of the raft library, because these need the file system of the operating system.
	// Its type is raftnode.Storage. It is nil in production.
	RaftStorage any
	// Hook is called by At with the name of a point in the code, so that a test can inject a fault there. It is nil in
	// production.
	Hook func(point string)
}

// Network opens the node's listeners and connections.
type Network interface {
	// Listen opens a listener on a TCP address host:port.
	Listen(ctx context.Context, address string) (net.Listener, error)
	// Dial connects to a TCP address host:port.
	Dial(ctx context.Context, address string) (net.Conn, error)
}

// Clock returns the current time. The values contain a monotonic clock reading, so the difference of two values is a
// correct duration even if the time of day was changed.
type Clock interface {
	Now() time.Time
}

// At marks a point in the code at which tests can inject a fault. It calls Hook with the name of the point, if Hook is
// not nil.
func (e *Env) At(point string) {
	if e.Hook != nil {
		e.Hook(point)
	}
}

// Now returns the current time of the clock.
func (e *Env) Now() time.Time { return e.Clock.Now() }

// OS returns the network, the file system and the clock of the operating system. Outgoing connections use localAddress,
// an IP address without a port. An empty localAddress means any address.
func OS(localAddress string) *Env {
	return &Env{Network: osNetwork{local: localAddress}, FS: osFS{}, Clock: osClock{}, Hook: processHook()}
}

// OrOS returns e, or the result of OS if e is nil.
func OrOS(e *Env) *Env {
	if e == nil {
		return OS("")
	}
	return e
}

type osClock struct{}

func (osClock) Now() time.Time { return time.Now() }

type osNetwork struct{ local string }

func (n osNetwork) Listen(ctx context.Context, address string) (net.Listener, error) {
	var lc net.ListenConfig
	return lc.Listen(ctx, "tcp", address)
}

func (n osNetwork) Dial(ctx context.Context, address string) (net.Conn, error) {
	var d net.Dialer
	if n.local != "" {
		d.LocalAddr = &net.TCPAddr{IP: net.ParseIP(n.local)}
	}
	return hostNames.dial(ctx, &d, address)
}

// Sleep waits for the duration d. It returns false if ctx ends first.
func Sleep(ctx context.Context, d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return true
	case <-ctx.Done():
		return false
	}
}
