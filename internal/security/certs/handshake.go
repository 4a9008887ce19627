package certs

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"syscall"
	"time"

	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/protocol"
	"github.com/quorate/quorate/internal/security"
)

// HandshakeTimeout limits the time from opening a connection to the end of its handshake.
const HandshakeTimeout = 5 * time.Second

// handshakeRecord is the first byte of every TLS connection (RFC 8446, 5.1).
const handshakeRecord = 0x16

var (
	// ErrPlainText is returned for a client that does not use TLS.
	ErrPlainText = errors.New("the client uses plain text, but this listener requires TLS")
	// ErrHandshake is wrapped by the error of a dialer that has reached the server, but has not completed the handshake.
	ErrHandshake = errors.New("TLS handshake failed")
	errTooSlow   = fmt.Errorf("the TLS handshake took more than %v: %w", HandshakeTimeout, context.DeadlineExceeded)
)

// Accept does the handshake of an incoming connection. The caller must close the returned connection, not raw. After an
// error, raw is closed. The error is io.EOF if the client has closed the connection without sending anything.
func (s *Store) Accept(ctx context.Context, raw net.Conn) (net.Conn, error) {
	if s == nil {
		return raw, nil
	}
	return s.accept(ctx, raw, func() {})
}

// accept implements Accept. It calls onHello when the client's first TLS message is complete.
func (s *Store) accept(ctx context.Context, raw net.Conn, onHello func()) (net.Conn, error) {
	return withinTimeout(ctx, raw, func(ctx context.Context) (net.Conn, error) {
		incoming := &incomingConn{Conn: raw, first: make([]byte, 1)}
		if _, err := io.ReadFull(raw, incoming.first); err != nil {
			return nil, io.EOF // some port checks end with a reset
		}
		if incoming.first[0] != handshakeRecord {
			if s.cfg.AcceptPlain {
				return incoming, nil
			}
			return nil, fmt.Errorf("%w: %s", ErrPlainText, s.adviceForPlainText())
		}
		c, config := s.newConn(x509.ExtKeyUsageClientAuth)
		config.ClientCAs, config.NextProtos = s.trust.Load().roots, s.cfg.Protocols // clients select their certificate by these CAs
		switch s.cfg.ClientAuth {
		case AuthNone:
		case AuthRequested:
			config.ClientAuth = tls.RequestClientCert
		default:
			config.ClientAuth = tls.RequireAnyClientCert
		}
		limits := &handshakeLimits{readThrottle: s.newReadThrottle(ctx, raw)}
		incoming.handshake = limits
		defer func() { limits.releasePermit(); incoming.handshake = nil }()
		config.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			onHello()
			if s.cfg.KafkaLogin && len(hello.SupportedProtos) == 0 {
				config.ClientAuth = tls.RequestClientCert
			}
			limits.hasHello = true
			return nil, limits.acquirePermit()
		}
		config.GetCertificate = func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
			return &c.own.pair, limits.acquirePermit() // sending a HelloRetryRequest releases the permit
		}
		config.VerifyConnection = func(state tls.ConnectionState) error {
			if len(state.PeerCertificates) == 0 && config.ClientAuth != tls.RequireAnyClientCert {
				return nil
			}
			if err := limits.acquirePermit(); err != nil {
				return err
			}
			return c.identify(state.PeerCertificates)
		}
		secured, err := c.handshake(tls.Server(incoming, config))
		if err == nil && s.cfg.KafkaLogin && len(c.chain) == 0 {
			err = c.requireKafka()
		}
		return secured, err
	})
}

// requireKafka waits for the first bytes of a client without a certificate. It returns an error unless they begin a Kafka
// request. This is part of the handshake, so the same limits apply.
func (c *conn) requireKafka() error {
	var first [4]byte
	if _, err := io.ReadFull(c.Conn, first[:]); err != nil {
		return io.EOF
	}
	if protocol.Recognize(first) != protocol.Kafka {
		return errors.New("the client has sent no certificate, but only Kafka's protocol has another login: set --tls-cert")
	}
	c.first = first[:]
	return nil
}

func (s *Store) adviceForPlainText() string {
	switch {
	case isNode(s.cfg.Node):
		return "set ssl.keystore.location and node.security.protocol on nodes, --tls-ca, --tls-cert and --tls-key on commands, and security.protocol on Kafka's tools"
	case s.cfg.Listener == "HTTP":
		return "use https, or change http.security.protocol"
	}
	return "set security.protocol to SSL or SASL_SSL on the client"
}

// Network returns a network whose Dial method does the handshake, and fails unless the server is the target.
func (s *Store) Network(plain env.Network, to Target) env.Network {
	if s.DialsPlain() {
		return plain
	}
	return network{plain, s, to}
}

type network struct {
	env.Network
	store *Store
	to    Target
}

func (n network) Dial(ctx context.Context, address string) (net.Conn, error) {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	raw, err := n.Network.Dial(ctx, address)
	if err != nil {
		return nil, err
	}
	s := n.store
	c, config := s.newConn(x509.ExtKeyUsageServerAuth)
	// Package tls can verify only host names, so VerifyConnection does the whole verification.
	config.InsecureSkipVerify, config.ServerName = true, host
	if n.to.grpc {
		config.NextProtos = []string{"h2"}
	}
	config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &c.own.pair, nil }
	config.VerifyConnection = func(state tls.ConnectionState) error {
		if err := c.identify(state.PeerCertificates); err != nil {
			return err
		}
		// A command does not have the cluster's templates, so it checks the host of a server without a default name.
		if n.to.byHost || !isNode(s.cfg.Node) && !isNode(c.peer.Node) {
			return c.chain[0].VerifyHostname(host)
		}
		return n.to.check(c.peer.Node)
	}
	secured, err := withinTimeout(ctx, raw, func(context.Context) (net.Conn, error) { return c.handshake(tls.Client(raw, config)) })
	if _, foreign := errors.AsType[tls.RecordHeaderError](err); foreign || errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) {
		err = fmt.Errorf("%w: check whether the listener uses TLS", err)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrHandshake, err)
	}
	return secured, nil
}

// newConn returns a connection before its handshake, and the part of the configuration that clients and servers share.
func (s *Store) newConn(usage x509.ExtKeyUsage) (*conn, *tls.Config) {
	c := &conn{store: s, own: s.own.Load(), opened: s.cfg.Env.Now(), usage: usage, peer: Peer{TLS: true, Principal: security.Anonymous}}
	return c, &tls.Config{
		MinVersion: max(s.cfg.VersionMin, tls.VersionTLS12), MaxVersion: s.cfg.VersionMax, CipherSuites: s.cfg.CipherSuites,
		SessionTicketsDisabled: true, DynamicRecordSizingDisabled: true, Time: s.cfg.Env.Now,
	}
}

// identify verifies the peer's chain and sets c.peer. The mapping rules apply only to users, so that a wrong rule cannot
// separate the nodes.
func (c *conn) identify(chain []*x509.Certificate) (err error) {
	cfg := &c.store.cfg
	c.chain = chain
	if err := c.verify(c.store.trust.Load(), cfg.Env.Now()); err != nil {
		return err
	}
	if c.peer.Node, err = cfg.Names.NodeOf(chain[0]); err != nil {
		return err
	}
	if !isNode(c.peer.Node) && c.usage == x509.ExtKeyUsageClientAuth {
		c.peer.Principal, err = cfg.Rules.Principal(chain[0])
		return err
	}
	if principal, err := Rules(nil).Principal(chain[0]); err == nil {
		c.peer.Principal = principal
	} else if isNode(c.peer.Node) { // a node needs no subject
		c.peer.Principal = fmt.Sprintf("User:node-%d", c.peer.Node.ID)
	}
	return nil
}

// handshake does the handshake, and adds the connection to those that the store checks after a reload.
func (c *conn) handshake(secured *tls.Conn) (net.Conn, error) {
	c.Conn = secured
	if err := secured.Handshake(); err != nil {
		return nil, err
	}
	if len(c.chain) > 0 {
		c.store.mu.Lock()
		c.store.conns[c] = struct{}{}
		c.store.mu.Unlock()
	}
	return c, nil
}

// withinTimeout calls handshake. It closes raw if handshake fails, or has not returned after HandshakeTimeout or when
// ctx ends.
func withinTimeout(ctx context.Context, raw net.Conn, handshake func(context.Context) (net.Conn, error)) (net.Conn, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, HandshakeTimeout, errTooSlow)
	defer cancel()
	stop := context.AfterFunc(ctx, func() { raw.Close() })
	c, err := handshake(ctx)
	if !stop() {
		if err == nil {
			c.Close()
		}
		err = context.Cause(ctx)
	}
	if err != nil {
		raw.Close()
		return nil, err
	}
	return c, nil
}
