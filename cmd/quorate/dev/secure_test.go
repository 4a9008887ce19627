package dev

import (
	"crypto/x509"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/security/certs"
)

// prepared does the part of a start that writes cluster.json, the certificates and the files for clients.
func prepared(dir string, o Options) (s *supervisor, err error) {
	o.Nodes, o.Brokers, o.PortBase = 1, -1, PortBaseDefault
	s = &supervisor{options: o, env: env.OS(""), dir: dir}
	if s.cluster, err = open(s.env, o, dir, new(reservedPorts)); err == nil && o.Secure {
		err = s.prepareSecurity()
	}
	return s, err
}

func content(t *testing.T, path ...string) string {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(path...))
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

func TestSecureClusterRenewsItsCertificates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		start := func() (forClients string) {
			if _, err := prepared(dir, Options{Secure: true}); err != nil {
				t.Fatal(err)
			}
			return content(t, Authority(dir).Trust()) + content(t, dir, javaFile) + content(t, dir, Alice, librdkafkaFile)
		}
		verify := func() error {
			chain, _ := certs.ParseCertificates([]byte(content(t, dir, "tls", "node-1.pem")))
			return certs.Verify(env.OS("").FS, certs.Files{Trust: Authority(dir).Trust()}, chain, x509.ExtKeyUsageServerAuth, time.Now())
		}
		first := start()
		time.Sleep(100 * 24 * time.Hour)
		if verify() == nil {
			t.Error("the certificate is still valid after 100 days")
		}
		if start() != first {
			t.Error("the CA or a file for clients has changed")
		}
		if err := verify(); err != nil {
			t.Error(err)
		}
	})
}

func TestSecurityOfADirectoryCannotChange(t *testing.T) {
	for secure, advice := range map[bool]string{false: "omit --secure", true: "add --secure"} {
		dir := t.TempDir()
		if _, err := prepared(dir, Options{Secure: secure}); err != nil {
			t.Fatal(err)
		}
		state := func() string {
			names, _ := filepath.Glob(filepath.Join(dir, "*"))
			return strings.Join(names, " ") + content(t, dir, clusterFile)
		}
		before := state()
		if err := Run(t.Context(), Options{Dir: dir, Brokers: -1, Secure: !secure}); err == nil || !strings.Contains(err.Error(), advice) || state() != before {
			t.Errorf("want %q and no change, got %v and %s", advice, err, state())
		}
	}
}

func TestOnlyAnExternalClusterHasACAForOtherHosts(t *testing.T) {
	local, external := t.TempDir(), Options{Secure: true, Listen: "0.0.0.0", Advertise: "build.example:19092"}
	if _, err := prepared(local, Options{Secure: true}); err != nil {
		t.Fatal(err)
	}
	if _, err := prepared(local, external); err == nil || !strings.Contains(err.Error(), "to get a new CA") {
		t.Errorf("the CA of a local cluster: %v", err)
	}
	if _, err := prepared(t.TempDir(), external); err != nil {
		t.Error(err)
	}
}
