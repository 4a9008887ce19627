package certs

import (
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/internal/env"
)

// Store holds the certificate and the trusted CAs of one listener or command, and the connections that depend on them.
// A nil *Store means plain text: Accept, Listen and Network then return their argument.
type Store struct {
	cfg      Config
	own      atomic.Pointer[identity]
	trust    atomic.Pointer[trust]
	failures atomic.Int64
	// cores limits the incoming handshakes of this store to half of the cores, so that they do not delay heartbeats.
	cores *fairSemaphore
	// excess has one permit. A connection holds it while its bytes are delayed (see readThrottle).
	excess *fairSemaphore

	reloading sync.Mutex // held during a reload; protects the next three fields
	failed    bool       // the previous reload has failed
	reported  string     // the reason in the last warning about a reload
	warnedAt  int        // the element of expiryWarningDays that was logged last for this certificate, or 0

	mu    sync.Mutex
	conns map[*conn]struct{} // the open connections whose peer has sent a certificate
}

// Open reads and checks the files of a store.
func Open(cfg Config) (*Store, error) {
	cfg.Env, cfg.ClientAuth = env.OrOS(cfg.Env), cmp.Or(cfg.ClientAuth, AuthRequired)
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler)).With("listener", cfg.Listener)
	if isNode(cfg.Node) && (cfg.Names.ClusterID == "" || cfg.ClientAuth != AuthRequired) {
		return nil, errors.New("certs: the store of a node needs Names.ClusterID and AuthRequired")
	}
	s := &Store{cfg: cfg, conns: map[*conn]struct{}{}, cores: newFairSemaphore(max(1, runtime.GOMAXPROCS(0)/2)), excess: newFairSemaphore(1)}
	t, err := readTrust(cfg.Env.FS, cfg.Files, nil)
	if err != nil {
		return nil, err
	}
	own, err := readIdentity(cfg.Env.FS, cfg.Files)
	if err != nil {
		return nil, err
	}
	if err := s.checkOwn(own, t); err != nil {
		return nil, err
	}
	s.own.Store(own)
	s.trust.Store(t)
	s.warnOfExpiry()
	return s, nil
}

// checkOwn returns an error if peers would refuse the store's own certificate. Only the certificates of nodes are
// verified with t, because Kafka clients may trust other CAs than the listener does.
func (s *Store) checkOwn(own *identity, t *trust) error {
	if len(own.chain) == 0 {
		if s.cfg.Listener != "" || isNode(s.cfg.Node) {
			return errors.New("certs: a listener needs Files.Key and Files.Chain")
		}
		return nil
	}
	leaf, path, now := own.chain[0], s.cfg.Files.Chain, s.cfg.Env.Now()
	usage := leaf.ExtKeyUsage
	switch {
	case now.After(leaf.NotAfter):
		return fmt.Errorf("the certificate in %s expired at %s: replace it", path, leaf.NotAfter.Format(time.RFC3339))
	case now.Before(leaf.NotBefore):
		return fmt.Errorf("the certificate in %s is not valid before %s: check the clock", path, leaf.NotBefore.Format(time.RFC3339))
	case s.cfg.Listener != "" && len(usage) > 0 && !slices.Contains(usage, x509.ExtKeyUsageServerAuth) && !slices.Contains(usage, x509.ExtKeyUsageAny):
		return fmt.Errorf("the certificate in %s lacks the extended key usage serverAuth, which a listener needs", path)
	case !isNode(s.cfg.Node):
		return nil
	}
	named, err := s.cfg.Names.NodeOf(leaf)
	if err == nil {
		err = Target{node: s.cfg.Node}.check(named)
	}
	if err != nil {
		return fmt.Errorf("%s: %w; this node needs %s: see quorate cert create", path, err, strings.Join(s.cfg.Names.of(s.cfg.Node), " and "))
	}
	for _, usage := range []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth} {
		if _, err := t.verify(own.chain, usage, now); err != nil {
			return fmt.Errorf("nodes that trust %s would refuse %s: %w", s.cfg.Files.Trust, path, err)
		}
	}
	return nil
}

// Expiry returns the time at which the store's certificate or one of its intermediate CAs expires. It is zero for a store
// without a certificate.
func (s *Store) Expiry() time.Time {
	if own := s.own.Load(); len(own.chain) > 0 {
		return firstExpiry(own.chain)
	}
	return time.Time{}
}

// AcceptsPlain reports whether incoming connections without TLS are accepted. It is true for a nil *Store.
func (s *Store) AcceptsPlain() bool { return s == nil || s.cfg.AcceptPlain }

// DialsPlain reports whether outgoing connections have no TLS. It is true for a nil *Store.
func (s *Store) DialsPlain() bool { return s == nil || s.cfg.DialPlain }
