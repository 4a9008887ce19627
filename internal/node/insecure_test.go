package node

import (
	"bytes"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/quorate/quorate/internal/env"
)

// configOn returns the configuration of a node whose four listeners use one host. Spaces separate the settings.
func configOn(t *testing.T, host, settings string) *Config {
	t.Helper()
	const listeners = "listeners=KAFKA://HOST:1,GRPC://HOST:2,RAFT://HOST:3,HTTP://HOST:4"
	c, _, err := Load(env.OS("").FS, Sources{Set: append(strings.Fields(settings), "process.roles=broker,controller", "node.id=1", "log.dirs=data",
		"controller.quorum.bootstrap.servers=HOST:2", "advertised."+listeners, strings.ReplaceAll(listeners, "HOST", host))})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestInsecureListenersMustBeNamed(t *testing.T) {
	const (
		all    = "KAFKA,GRPC,RAFT,HTTP"
		tls    = "ssl.keystore.location=k ssl.truststore.location=t super.users=User:admin "
		web    = "http.security.protocol=SSL http.authentication=true "
		client = "listener.security.protocol.map=KAFKA:SASL_SSL sasl.enabled.mechanisms=SCRAM-SHA-512 "
	)
	for _, c := range []struct{ host, settings, insecure string }{
		{"127.0.0.2", "", ""}, {"[::1]", "", ""}, {"localhost", "", ""},
		{"0.0.0.0", "", all}, {"[::]", "", all}, {"", "", all}, {"192.0.2.1", "", all},
		{"", "insecure.listeners=*", all},
		{"", "insecure.listeners=KAFKA,GRPC,HTTP", all},
		{"", tls + web + client, ""},
		{"", tls + web + client + "node.security.protocol=PERMISSIVE", "GRPC,RAFT"},
		{"", tls + client + "http.security.protocol=SSL", "HTTP"},
		{"", tls + client + "http.authentication=true", "HTTP"},
		{"", tls + web, "KAFKA"},
		{"", tls + web + "listener.security.protocol.map=KAFKA:SSL ssl.client.auth=requested", "KAFKA"},
		{"", tls + web + "listener.security.protocol.map=KAFKA:SSL ssl.client.auth=required", ""},
	} {
		line := " insecure.listeners=" + c.insecure
		_, err := configOn(t, c.host, c.settings).checkExposure()
		if (err == nil) != (c.insecure == "") || err != nil && !strings.HasSuffix(err.Error(), line) {
			t.Errorf("%+v: %v", c, err)
		}
		listeners, err := configOn(t, c.host, c.settings+line).checkExposure()
		if got := strings.Join(insecureNames(listeners), ","); err != nil || got != c.insecure {
			t.Errorf("%+v with%s: insecure are %q, %v", c, line, got, err)
		}
	}
	if _, err := configOn(t, "", tls+web+"insecure.listeners=KAFKA allow.everyone.if.no.acl.found=true").checkExposure(); err == nil {
		t.Error("allow.everyone.if.no.acl.found is accepted together with an insecure listener")
	}
}

func TestInsecureListenersAreReported(t *testing.T) {
	o := runOptions(t)
	var log bytes.Buffer
	o.Logger, o.Config.Listeners[0].Host = slog.New(slog.NewTextHandler(&log, nil)), "0.0.0.0"
	services, _ := fakeServices("broker")
	started := errors.New("the node has started")
	services[0].(*fakeService).fail <- started
	o.newServices = func(Identity) ([]service, error) { return services, nil }
	if err := Run(t.Context(), o); !errors.As(err, new(*ConfigError)) || !strings.Contains(err.Error(), "KAFKA://0.0.0.0:1 without authentication: add KAFKA:SASL_SSL") {
		t.Fatalf("without insecure.listeners: %v", err)
	}
	o.Config.given["insecure.listeners"] = given{value: "KAFKA"}
	if err := Run(t.Context(), o); !errors.Is(err, started) || !strings.Contains(log.String(), `without authentication" listeners=KAFKA`) {
		t.Errorf("with insecure.listeners: %v\n%s", err, &log)
	}
	registry := prometheus.NewRegistry()
	o.listeners, _ = o.Config.checkExposure()
	o.reportInsecure(registry)
	if families, _ := registry.Gather(); families[0].GetMetric()[0].GetGauge().GetValue() != 1 {
		t.Errorf("the metric is %v, want 1", families)
	}
}

// No setting holds a secret. Those of Kafka that do are refused from every source, and no error repeats their values.
func TestSecretsInSettingsAreRefusedAndNotPrinted(t *testing.T) {
	load := func(key, value string, check func(error)) {
		file := filepath.Join(t.TempDir(), "server.properties")
		if err := os.WriteFile(file, []byte(key+"="+value), 0o600); err != nil {
			t.Fatal(err)
		}
		variable := "QUORATE_" + strings.ToUpper(strings.ReplaceAll(key, ".", "_"))
		sources := []Sources{{File: file}, {Set: []string{key + "=" + value}}}
		if _, known := KeyOfVariable(variable); known {
			sources = append(sources, Sources{Environ: []string{variable + "=" + value}})
		}
		for _, s := range sources {
			s.Partial = true // as with --print-config
			_, _, err := Load(env.OS("").FS, s)
			check(err)
		}
	}
	const pem = "-----BEGIN PRIVATE KEY----- hunter2"
	for key, value := range map[string]string{
		"ssl.key.password": "hunter2", "ssl.keystore.password": "hunter2", "ssl.truststore.password": "hunter2", "sl.key.pasword": "hunter2",
		"sasl.jaas.config": "hunter2", "listener.name.kafka.plain.sasl.jaas.config": "hunter2", "listener.name.kafka.ssl.key.password": "hunter2",
		"delegation.token.secret.key": "hunter2", "ssl.keystore.key": pem, "listener.name.kafka.ssl.keystore.key": pem, "ssl.keystore.location": pem,
		"sasl.oauthbearer.jwks.endpoint.url": "https://user:hunter2@example.com/keys",
	} {
		load(key, value, func(err error) {
			if err == nil || strings.Contains(err.Error(), "hunter2") {
				t.Errorf("%s: %v", key, err)
			}
		})
	}
	load("node.id", "hunter2", func(err error) {
		if err == nil || !strings.Contains(err.Error(), "hunter2") {
			t.Errorf("the error for an ordinary key lacks the value: %v", err)
		}
	})
}
