package client

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"syscall"

	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/security/certs"
)

// dialResult is the result of the last attempt to connect to an address.
type dialResult uint8

const (
	dialSilent      dialResult = iota // no connection yet, or no byte was received
	dialRefused                       // nothing listens there
	dialUnknownHost                   // the name has no address
	dialForeign                       // the listener closed the connection, or does not use HTTP/2
	dialSpeaks                        // the listener uses HTTP/2
	dialNoTLS                         // the TLS handshake failed
)

// dialOutcome is a dialResult with its error, which is set only for dialNoTLS.
type dialOutcome struct {
	result dialResult
	err    error
}

// dials records the result of the last attempt to connect to each address. The client needs the results for error
// messages, because gRPC returns them only as text. The methods may be called from any goroutine.
type dials struct {
	mu      sync.Mutex
	results map[string]dialOutcome
}

// last returns the outcome of the last attempt to connect to an address.
func (d *dials) last(address string) dialOutcome {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.results[address]
}

func (d *dials) set(address string, r dialResult, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if _, known := d.results[address]; !known && len(d.results) >= connectionsMax {
		clear(d.results)
	}
	d.results[address] = dialOutcome{r, err}
}

// recordingNetwork is a network that records the results of Dial.
type recordingNetwork struct {
	env.Network
	dials *dials
}

// Dial implements [env.Network].
func (n recordingNetwork) Dial(ctx context.Context, address string) (net.Conn, error) {
	conn, err := n.Network.Dial(ctx, address)
	var name *net.DNSError
	switch last := n.dials.last(address).result; {
	case errors.Is(err, syscall.ECONNREFUSED):
		n.dials.set(address, dialRefused, nil)
	case errors.As(err, &name) && name.IsNotFound:
		n.dials.set(address, dialUnknownHost, nil)
	case errors.Is(err, certs.ErrHandshake) && ctx.Err() == nil:
		n.dials.set(address, dialNoTLS, err)
	case err != nil, last != dialForeign && last != dialNoTLS: // keep these two until the listener uses HTTP/2
		n.dials.set(address, dialSilent, nil)
	}
	if err != nil {
		return nil, err
	}
	return &dialedConn{Conn: conn, dials: n.dials, address: address}, nil
}

// dialedConn checks whether the first frame from the listener is a SETTINGS frame, as HTTP/2 requires (RFC 9113, 3.4).
type dialedConn struct {
	net.Conn
	dials   *dials
	address string
	seen    int // how many bytes have been read, up to frameTypeAt+1; one goroutine reads at a time
}

const (
	frameTypeAt   = 3 // after the length of the frame
	frameSettings = 4
)

func (c *dialedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if c.seen > frameTypeAt {
		return n, err
	}
	if at := frameTypeAt - c.seen; n > at {
		c.seen = frameTypeAt + 1
		if p[at] == frameSettings {
			c.dials.set(c.address, dialSpeaks, nil)
		} else {
			c.dials.set(c.address, dialForeign, nil)
		}
		return n, err
	}
	c.seen += n
	if isClosedByPeer(err) {
		c.seen = frameTypeAt + 1
		c.recordEarlyClose(err)
	}
	return n, err
}

// Write also records an early close, because gRPC does not read after a failed write.
func (c *dialedConn) Write(p []byte) (int, error) {
	n, err := c.Conn.Write(p)
	if isClosedByPeer(err) && c.dials.last(c.address).result == dialSilent {
		c.recordEarlyClose(err)
	}
	return n, err
}

// recordEarlyClose records that the listener has closed the connection before its first frame.
func (c *dialedConn) recordEarlyClose(err error) {
	if certs.PeerOf(c.Conn).TLS { // with TLS 1.3, the server checks the client after the client's handshake has ended
		c.dials.set(c.address, dialNoTLS, fmt.Errorf("it closed the connection after the TLS handshake (%w): check the port and this client's certificate", err))
	} else {
		c.dials.set(c.address, dialForeign, nil)
	}
}

func isClosedByPeer(err error) bool {
	return err != nil && !errors.Is(err, net.ErrClosed) && !isTimeout(err)
}

func isTimeout(err error) bool {
	var timeout net.Error
	return errors.As(err, &timeout) && timeout.Timeout()
}
