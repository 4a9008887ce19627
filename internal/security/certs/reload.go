package certs

import (
	"bytes"
	"context"
	"crypto/x509"
	"fmt"
	"maps"
	"slices"
	"time"
)

const (
	// ReloadInterval is the time between two reads of a store's files.
	ReloadInterval = 10 * time.Second
	// connectionAgeMax is the age at which a node closes an outgoing connection, so that no session key is used forever.
	// It closes one in each renewalPause.
	connectionAgeMax = 24 * time.Hour
	renewalPause     = time.Second
)

// expiryWarningDays are the numbers of days before the certificate expires at which a warning is logged.
var expiryWarningDays = []int{1, 7, 30}

// Run reloads the store every [ReloadInterval], and closes old connections between nodes, until ctx ends. It logs a
// failure only if the previous reload has failed too, because a file may be read while it is written.
func (s *Store) Run(ctx context.Context) {
	reload, renew := time.NewTicker(ReloadInterval), time.NewTicker(renewalPause)
	defer reload.Stop()
	defer renew.Stop()
	if !isNode(s.cfg.Node) {
		renew.Stop()
	}
	for {
		select {
		case <-ctx.Done():
			return
		case <-reload.C:
			_ = s.reload(false) // it logs the error
		case <-renew.C:
			s.closeOneOld()
		}
	}
}

// Reload reads the files now, and closes the connections whose peer is no longer trusted. If a file is invalid, its
// previous content stays in use, and Reload logs and returns the reason.
func (s *Store) Reload() error { return s.reload(true) }

// ReloadFailures returns the number of reloads that have found an invalid file.
func (s *Store) ReloadFailures() int64 { return s.failures.Load() }

func (s *Store) reload(requested bool) error {
	s.reloading.Lock()
	defer s.reloading.Unlock()
	err := s.replace()
	switch {
	case err == nil:
		s.reported = ""
	case requested || s.failed:
		s.failures.Add(1)
		if requested || s.reported != err.Error() {
			s.reported = err.Error()
			s.cfg.Logger.Warn("cannot reload TLS files: their previous content stays in use", "error", err)
		}
	}
	s.failed = err != nil
	s.closeUntrusted()
	s.warnOfExpiry()
	return err
}

// replace reads the files, and uses those that are valid. An invalid certificate does not delay a revocation, and an
// invalid revocation list does not delay a new certificate.
func (s *Store) replace() error {
	oldOwn, oldTrust := s.own.Load(), s.trust.Load()
	t, trustErr := readTrust(s.cfg.Env.FS, s.cfg.Files, oldTrust)
	if trustErr != nil {
		t = oldTrust
	}
	own, err := readIdentity(s.cfg.Env.FS, s.cfg.Files)
	if err == nil {
		err = s.checkOwn(own, t)
	}
	if err == nil && len(own.chain) > 0 {
		err = s.checkSameNames(oldOwn.chain[0], own.chain[0])
	}
	if err == nil && !slices.EqualFunc(own.chain, oldOwn.chain, (*x509.Certificate).Equal) {
		s.own.Store(own)
		s.warnedAt = 0
		s.cfg.Logger.Info("certificate reloaded", "serial", fmt.Sprintf("%X", own.chain[0].SerialNumber), "expires", s.Expiry())
	}
	// A truststore without the node's own CA is probably incomplete, and would separate the node from the cluster.
	if t != oldTrust && (err == nil || !isNode(s.cfg.Node) || t.roots.Equal(oldTrust.roots) || s.checkOwn(oldOwn, t) == nil) {
		s.trust.Store(t)
		s.cfg.Logger.Info("trusted CAs and revocation lists reloaded", "revoked", len(t.revoked))
	}
	if trustErr != nil {
		return trustErr
	}
	return err
}

// checkSameNames returns an error if a new certificate has another subject or lacks a name of the old one (KIP-978).
func (s *Store) checkSameNames(old, next *x509.Certificate) error {
	before, _ := subjectOf(old) // package x509 has parsed both subjects
	after, _ := subjectOf(next)
	if before != after && !s.cfg.AllowSubjectChange {
		return fmt.Errorf("%s has the subject %q instead of %q: restart the node, or use ssl.allow.dn.changes", s.cfg.Files.Chain, after, before)
	}
	names := AlternativeNames(next)
	for _, name := range AlternativeNames(old) {
		if !slices.Contains(names, name) && !s.cfg.AllowNameChange {
			return fmt.Errorf("%s no longer has the name %s: restart the node, or use ssl.allow.san.changes", s.cfg.Files.Chain, name)
		}
	}
	return nil
}

func (s *Store) openConns() []*conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Keys(s.conns))
}

// closeUntrusted closes the connections whose handshake would fail now.
func (s *Store) closeUntrusted() {
	t, now := s.trust.Load(), s.cfg.Env.Now()
	closed, example := 0, ""
	for _, c := range s.openConns() {
		if c.verifiedBy == t && !now.After(c.validUntil) {
			continue
		}
		if err := c.verify(t, now); err != nil {
			closed, example = closed+1, fmt.Sprintf("%s at %s: %v", c.peer.Principal, c.RemoteAddr(), err)
			c.Close()
		}
	}
	if closed > 0 {
		s.cfg.Logger.Warn("connections closed: their certificates are no longer trusted", "connections", closed, "example", example)
	}
}

// closeOneOld closes one connection to another node that must be renewed. The dialer then connects again.
//
// These are outgoing connections that have reached connectionAgeMax, and connections on which this node has sent a
// certificate of its previous CA. Otherwise all of the latter would end at the same time when that CA is removed, which
// can cause an election.
func (s *Store) closeOneOld() {
	now, current := s.cfg.Env.Now(), s.own.Load().chain[0]
	for _, c := range s.openConns() {
		sent := c.own.chain[0]
		sameCA := bytes.Equal(sent.RawIssuer, current.RawIssuer) && bytes.Equal(sent.AuthorityKeyId, current.AuthorityKeyId)
		isOld := c.usage == x509.ExtKeyUsageServerAuth && now.Sub(c.opened) >= connectionAgeMax
		if isNode(c.peer.Node) && (isOld || !sameCA) {
			c.Close()
			return
		}
	}
}

func (s *Store) warnOfExpiry() {
	expiry := s.Expiry()
	i := slices.IndexFunc(expiryWarningDays, func(days int) bool { return s.cfg.Env.Now().AddDate(0, 0, days).After(expiry) })
	if i >= 0 && !expiry.IsZero() && s.warnedAt != expiryWarningDays[i] {
		s.warnedAt = expiryWarningDays[i]
		s.cfg.Logger.Warn("the certificate expires soon", "withinDays", s.warnedAt, "expires", expiry,
			"action", "replace "+s.cfg.Files.Chain+"; no restart is needed")
	}
}
