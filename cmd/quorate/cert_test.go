package main

import (
	"strings"
	"testing"
)

// Keys, serial numbers and times differ between runs, so this test has no transcript.
func TestCertCommands(t *testing.T) {
	w := newWorld(t)
	const node = "create --ca FILES/ca --node 1 --role controller,broker --cluster-id kEvmTNkLQ0uWqJ3bE5p2xA"
	for _, step := range []struct{ command, exit, want string }{
		{node + " --host n1:9092", "2", "without a port"},
		{node + " --user eve", "2", "to a user or to a node"},
		{node + " --role admin", "2", "neither controller nor broker"},
		{"create --ca FILES/ca --user ../eve", "2", "use up to 64 letters"},
		{"create --ca FILES/ca --user eve --days 0", "2", "outside 1 to 3650"},
		{node, "0", "created the CA FILES/ca/ca.pem"},
		{node, "1", "add --replace"},
		{node + " --replace --host n1,10.0.0.1", "0", "stdout:\ncreated FILES/ca/node-1.pem for controller and broker 1"},
		{"create --ca FILES/ca --user eve -o json", "0", `"identity":"User:CN=eve"`},
		{"create --ca FILES/other --user eve", "0", "created the CA"},
		{"inspect FILES/ca/node-1.pem", "0", "not verified"},
		{"inspect FILES/ca/node-1.pem --ca FILES/ca", "0", "/broker/1, DNS:n1, IP:10.0.0.1"},
		{"inspect FILES/ca/node-1.pem --cluster-id AEvmTNkLQ0uWqJ3bE5p2xA", "1", "but the nodes of this cluster have"},
		{"inspect FILES/other/user-eve.pem --ca FILES/ca/ca.pem", "1", "unknown authority"},
		{"inspect FILES/ca/ca.pem", "0", "a certificate authority"},
		{"inspect FILES/ca/ca.key", "1", "no PEM block of the type CERTIFICATE"},
		{"revoke --ca FILES/ca FILES/other/user-eve.pem", "1", "has not issued"},
		{"revoke --ca FILES/ca FILES/ca/node-1.pem", "0", "copy FILES/ca/crl.pem"},
		{"inspect FILES/ca/user-eve.pem --ca FILES/ca", "0", "User:CN=eve"},
		{"revoke --ca FILES/ca FILES/ca/user-eve.pem", "0", "revoked serial"},
		{"inspect FILES/ca/user-eve.pem --ca FILES/ca", "1", "is revoked"},
		{"inspect FILES/ca/node-1.pem --ca FILES/ca", "1", "is revoked"},
	} {
		got := w.run(strings.Fields("cert " + strings.ReplaceAll(step.command, "FILES", w.files))...)
		if !strings.HasPrefix(got, "exit "+step.exit) || !strings.Contains(got, step.want) {
			t.Errorf("quorate cert %s: want exit %s and %q, got %s", step.command, step.exit, step.want, got)
		}
	}
}
