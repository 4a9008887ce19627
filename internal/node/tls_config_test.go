package node

import (
	"crypto/tls"
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/security/certs"
	"github.com/quorate/quorate/internal/security/certs/certstest"
)

func TestKeysOfOneListener(t *testing.T) {
	c, _, err := Load(env.OS("").FS, Sources{Partial: true, Environ: []string{"QUORATE_LISTENER_NAME_OUT_SIDE_SSL_KEYSTORE_LOCATION=outside"}, Set: []string{
		"listener.security.protocol.map=KAFKA:SSL,OUT_SIDE:SASL_SSL", "ssl.keystore.key=key", "ssl.keystore.certificate.chain=chain",
		"ssl.truststore.location=ca", "ssl.client.auth=requested", "listener.name.controller.ssl.enabled.protocols=TLSv1.3",
	}})
	if err != nil {
		t.Fatal(err)
	}
	type result struct {
		key, chain string
		auth       certs.ClientAuth
		version    uint16
	}
	for listener, want := range map[string]result{
		KafkaListener: {"key", "chain", certs.AuthRequested, 0},
		"OUT_SIDE":    {"outside", "outside", certs.AuthNone, 0},
		GRPCListener:  {"key", "chain", certs.AuthRequired, tls.VersionTLS13},
	} {
		cfg, err := c.tlsConfig(listener, "cluster")
		if got := (result{cfg.Files.Key, cfg.Files.Chain, cfg.ClientAuth, cfg.VersionMin}); err != nil || got != want || cfg.AcceptPlain {
			t.Errorf("%s: got %+v, %v; want %+v", listener, cfg, err, want)
		}
	}
}

func TestWrongTLSSettingsAreRefused(t *testing.T) {
	files := certstest.New(t, "cluster").Files(t, certstest.Broker(1))
	for set, want := range map[string]string{
		"":                                "",
		"node.id=2":                       "this node needs URI:quorate://cluster/broker/2",
		"process.roles=controller,broker": "not controller and broker 1",
		"ssl.keystore.location=":          "ssl.keystore.location is not set",
		"ssl.truststore.location=":        "ssl.truststore.location is not set",
		"ssl.crl.location=" + files.Trust: "no PEM block of the type X509 CRL",

		"ssl.cipher.suites=TLS_RSA_WITH_RC4_128_SHA": "unknown or insecure",
		"ssl.principal.mapping.rules=RULE:x":         "ssl.principal.mapping.rules",
		"broker.certificate.name=DNS:*.example":      "{id} exactly once",

		"broker.certificate.name=DNS:n{id} controller.certificate.name=DNS:n{id}": "must differ",
	} {
		base := []string{"process.roles=broker", "node.id=1", "ssl.keystore.location=" + files.Key, "ssl.truststore.location=" + files.Trust}
		c, _, err := Load(env.OS("").FS, Sources{Partial: true, Set: append(base, strings.Fields(set)...)})
		if err == nil {
			_, err = c.openStore(GRPCListener, "cluster", nil, nil)
		}
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", set, err, want)
		}
	}
}
