package node_test

import (
	"strings"
	"testing"
)

// Each case changes one valid file. An empty error means that the change is valid too.
func TestClientListenerRefusals(t *testing.T) {
	const valid = brokerFile + `
listeners=KAFKA://:9092,LOCAL://127.0.0.1:9094,GRPC://127.0.0.1:9195
listener.security.protocol.map=KAFKA:SASL_SSL,LOCAL:PLAINTEXT
super.users=User:admin
sasl.enabled.mechanisms=SCRAM-SHA-512,OAUTHBEARER
sasl.oauthbearer.jwks.endpoint.url=https://id.example/keys
sasl.oauthbearer.expected.issuer=https://id.example
listener.name.kafka.oauthbearer.sasl.oauthbearer.expected.audience=kafka
`
	const withoutTLS = "KAFKA:SASL_PLAINTEXT,LOCAL:PLAINTEXT\nlistener.name.kafka.sasl.enabled.mechanisms="
	for _, c := range []struct{ old, changed, err string }{
		{"", "", ""},
		{"sasl.enabled", "#", "sasl.enabled.mechanisms is not set"},
		{"SCRAM-SHA-512", "GSSAPI", "must be a list of"},
		{"sasl.oauthbearer.jwks", "#", "needs sasl.oauthbearer.jwks.endpoint.url"},
		{"url=https", "url=http", "needs sasl.oauthbearer.jwks.endpoint.url"},
		{"sasl.oauthbearer.expected.issuer", "#", "needs sasl.oauthbearer.expected.issuer"},
		{"listener.name.kafka", "#", "needs sasl.oauthbearer.expected.audience"},
		{"super.users", "#", "listener KAFKA authenticates its clients, but super.users is not set"},
		{"KAFKA:SASL_SSL,LOCAL:PLAINTEXT", withoutTLS + "OAUTHBEARER", "OAUTHBEARER would send secrets unencrypted"},
		{"KAFKA:SASL_SSL,LOCAL:PLAINTEXT", withoutTLS + "PLAIN", "PLAIN would send secrets unencrypted"},
		{"KAFKA:SASL_SSL,LOCAL:PLAINTEXT", withoutTLS + "SCRAM-SHA-256", ""},
		{"LOCAL:PLAINTEXT", "LOCAL:SASL_PLAINTEXT\nlistener.name.local.sasl.enabled.mechanisms=PLAIN", ""},
		{"LOCAL:PLAINTEXT", "LOCAL:PLAINTEXT\nlistener.name.local.sasl.enabled.mechanisms=PLAIN", "listener LOCAL does not use SASL"},
	} {
		_, _, err := load(t, strings.Replace(valid, c.old, c.changed, 1), nil)
		if (err == nil) != (c.err == "") || err != nil && !strings.Contains(err.Error(), c.err) {
			t.Errorf("%q in place of %q: %v, want %q", c.changed, c.old, err, c.err)
		}
	}
}
