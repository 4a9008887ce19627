package certs_test

import (
	"crypto/x509"
	"errors"
	"net"
	"os"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/security/certs"
)

func TestLoopbackCAHasACertificateForBrowsers(t *testing.T) {
	fs, request := env.OS("").FS, certs.AuthorityRequest{Name: "ca", Now: time.Now(), LoopbackOnly: true}
	fresh, released := certs.Directory(t.TempDir()), certs.Directory(t.TempDir())
	old := must(certs.NewAuthority(request))
	if err := errors.Join(os.WriteFile(released.Trust(), old.CertificatePEM(), 0o600), os.WriteFile(released.Key(), old.KeyPEM(), 0o600)); err != nil {
		t.Fatal(err)
	}
	for _, d := range []certs.Directory{fresh, released, fresh} {
		must(d.Init(fs, request))
		if ca := must(certs.ParseCertificates(must(os.ReadFile(d.Trust())))); len(ca) != 1 || len(ca[0].PermittedIPRanges) > 0 {
			t.Errorf("%s has constraints for addresses, which BoringSSL refuses", d.Trust())
		}
		_, err := d.Issue(fs, certs.Request{Hosts: []string{"192.0.2.1"}, Now: request.Now})
		wantError(t, "issuing for another address", err, "not permitted")
		for _, tc := range []struct {
			names             x509.Certificate
			programs, browser string
		}{
			{x509.Certificate{DNSNames: []string{"localhost"}, IPAddresses: []net.IP{net.IPv6loopback}}, "", ""},
			{x509.Certificate{DNSNames: []string{"example.com"}}, "not permitted", "not permitted"},
			{x509.Certificate{IPAddresses: []net.IP{{192, 0, 2, 1}}}, "", "not permitted"},
		} {
			tc.names.NotAfter = request.Now.Add(time.Hour)
			chain := []*x509.Certificate{must(must(d.Authority(fs)).Sign(&tc.names)).Certificate}
			for trust, want := range map[string]string{d.Trust(): tc.programs, d.BrowserTrust(): tc.browser} {
				wantError(t, trust, certs.Verify(fs, certs.Files{Trust: trust}, chain, x509.ExtKeyUsageAny, request.Now), want)
			}
		}
	}
}
