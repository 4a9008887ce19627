package certs_test

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"io"
	"log/slog"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/security/certs"
	"github.com/quorate/quorate/internal/security/certs/certstest"
)

// running is the store of broker 1 while its Run method runs.
type running struct {
	*certs.Store
	keystore string
	log      bytes.Buffer
}

func (r *rig) run(change ...func(*certs.Config)) *running {
	s := &running{}
	request := certstest.Broker(1)
	request.Hosts = []string{"server"}
	s.Store = r.Store(r.t, request, append(change, func(c *certs.Config) { s.keystore, c.Logger = c.Files.Key, slog.New(slog.NewTextHandler(&s.log, nil)) })...)
	go s.Run(r.t.Context())
	return s
}

// renewed returns a new certificate for the store of run.
func renewed(t *testing.T, ca *certstest.CA, change func(*certs.Request)) certs.Pair {
	request := certstest.Broker(1)
	request.Hosts = []string{"server"}
	if change != nil {
		change(&request)
	}
	return ca.NewPair(t, request)
}

func pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// served returns the certificate that a store sends on a new connection.
func (r *rig) served(s *running) *x509.Certificate {
	dialed, _ := r.connect(r.Store(r.t, certstest.Broker(2)), s.Store, certs.Broker(1))
	return must(dialed.conn, dialed.err).(interface{ ConnectionState() tls.ConnectionState }).ConnectionState().PeerCertificates[0]
}

// watch opens a connection, and returns a function that reports whether either end has closed it.
func (r *rig) watch(client, server *certs.Store) (isClosed func() bool) {
	dialed, accepted := r.connect(client, server, certs.AnyNode)
	conn := must(accepted.conn, accepted.err)
	r.t.Cleanup(func() { dialed.conn.Close(); conn.Close() })
	var closed atomic.Bool
	go func() {
		io.Copy(io.Discard, conn)
		closed.Store(true)
	}()
	return closed.Load
}

func TestHalfWrittenKeystore(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		s := r.run()
		old, next := r.served(s), renewed(t, r.CA, nil)
		certstest.Write(t, s.keystore, next.KeystorePEM()[:400])
		pass(certs.ReloadInterval)
		if !r.served(s).Equal(old) {
			t.Error("the old certificate is no longer served")
		}
		certstest.Write(t, s.keystore, next.KeystorePEM())
		pass(certs.ReloadInterval)
		if !r.served(s).Equal(next.Certificate) || strings.Contains(s.log.String(), "WARN") || s.ReloadFailures() != 0 {
			t.Errorf("want the new certificate without a warning; log:\n%s", &s.log)
		}
	})
}

func TestInvalidCertificateIsNotReloaded(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		with := func(change func(*certs.Request)) []byte { return renewed(t, r.CA, change).KeystorePEM() }
		for want, keystore := range map[string][]byte{
			"names broker 2, not broker 1": with(func(r *certs.Request) { r.Node.ID = 2 }),
			"expired at 1999-":             with(func(r *certs.Request) { r.Now = time.Now().AddDate(0, -6, 0) }),
			"ssl.allow.dn.changes":         with(func(r *certs.Request) { r.Name = "other" }),
			"ssl.allow.san.changes":        with(func(r *certs.Request) { r.Hosts = nil }),
			"unknown authority":            renewed(t, certstest.New(t, cluster), nil).KeystorePEM(),
			"does not match":               append(r.KeyPEM(), renewed(t, r.CA, nil).CertificatePEM()...),
			"openssl pkcs12":               {0x30, 0x82},
		} {
			s, lenient := r.run(), r.run(func(c *certs.Config) { c.AllowNameChange, c.AllowSubjectChange = true, true })
			old := r.served(s)
			certstest.Write(t, s.keystore, keystore)
			certstest.Write(t, lenient.keystore, keystore)
			pass(3 * certs.ReloadInterval)
			if log := s.log.String(); strings.Count(log, "WARN") != 1 || !strings.Contains(log, want) || s.ReloadFailures() != 2 || !r.served(s).Equal(old) {
				t.Errorf("%s: %d failures, log:\n%s", want, s.ReloadFailures(), log)
			}
			if err := lenient.Reload(); (err == nil) != strings.HasPrefix(want, "ssl.allow") {
				t.Errorf("%s, with changes allowed: %v", want, err)
			}
		}
	})
}

func TestReadableKeyIsRefused(t *testing.T) {
	files := certstest.New(t, cluster).Files(t, certs.Request{Name: "eve"})
	for mode, want := range map[os.FileMode]string{0o600: "", 0o640: "", 0o644: "chmod 600"} {
		must(0, os.Chmod(files.Key, mode))
		_, err := certs.Open(certs.Config{Files: files})
		wantError(t, mode.String(), err, want)
	}
}

func TestConnectionsEndWithTheirTrust(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		retired := certstest.New(t, cluster)
		certstest.Write(t, r.Trust, append(r.CertificatePEM(), retired.CertificatePEM()...))
		s := r.run()
		certstest.Write(t, s.keystore, nil) // an invalid keystore must not delay any of this
		good := r.watch(r.Store(t, certstest.Broker(2)), s.Store)
		stolen := r.NewPair(t, certstest.Broker(2))
		for _, c := range []struct {
			want     string
			pair     certs.Pair
			withdraw func()
		}{
			{"expired", renewed(t, r.CA, func(r *certs.Request) { r.Lifetime = time.Minute }), func() { pass(time.Minute) }},
			{"revoked", stolen, func() { r.SetRevoked(t, stolen.Certificate) }},
			{"unknown authority", retired.NewPair(t, certstest.Broker(2)), func() { certstest.Write(t, r.Trust, r.CertificatePEM()) }},
		} {
			peer := r.Client(t, c.pair)
			in, out := r.watch(peer, s.Store), r.watch(s.Store, peer)
			if pass(certs.ReloadInterval); in() || out() {
				t.Errorf("%s: closed too early", c.want)
			}
			c.withdraw()
			if pass(certs.ReloadInterval); !in() || !out() || good() {
				t.Errorf("%s: closed are incoming %v, outgoing %v, another peer's %v", c.want, in(), out(), good())
			}
			_, accepted := r.connect(peer, s.Store, certs.AnyNode)
			wantError(t, "new connection", accepted.err, c.want)
		}
		for _, wrong := range [][]byte{nil, retired.CertificatePEM(), append(r.CertificatePEM(), retired.CertificatePEM()[:99]...)} {
			certstest.Write(t, r.Trust, wrong)
			if pass(certs.ReloadInterval); good() {
				t.Fatalf("the truststore %q was used", wrong)
			}
		}
	})
}

// skippingClock is ahead of the bubble's clock, so that days pass without thousands of reloads.
type skippingClock struct{ days atomic.Int32 }

func (c *skippingClock) Now() time.Time { return time.Now().AddDate(0, 0, int(c.days.Load())) }

func TestAgeOfConnectionsAndCertificate(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		clock := new(skippingClock)
		s := r.run(func(c *certs.Config) { c.Env = env.OS(""); c.Env.Clock = clock })
		peer := r.Store(t, certstest.Broker(2))
		a, b := r.watch(s.Store, peer), r.watch(s.Store, peer)
		clock.days.Store(1)
		young := r.watch(s.Store, peer)
		if pass(time.Second); a() == b() {
			t.Error("want exactly one old connection closed after a second")
		}
		if pass(time.Minute); !a() || !b() || young() {
			t.Errorf("closed: old %v and %v, young %v", a(), b(), young())
		}
		for warnings, day := range []int32{59, 60, 83, 89} {
			clock.days.Store(day)
			if pass(time.Minute); strings.Count(s.log.String(), "expires soon") != warnings {
				t.Errorf("day %d of 90: want %d warnings, log:\n%s", day, warnings, &s.log)
			}
		}
	})
}
