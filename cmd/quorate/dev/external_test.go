package dev

import (
	"strings"
	"testing"

	"github.com/quorate/quorate/cmd/quorate/node"
	"github.com/quorate/quorate/internal/env"
)

// External clients need one port for each broker. If these are the ports that the brokers would use on loopback, the
// brokers use other ports there.
func TestExternalAddresses(t *testing.T) {
	for _, c := range []struct{ listen, advertise, want string }{
		{"", "", "9092=  9093=  9094="},
		{"0.0.0.0", "build.example:9092", "9142=build.example:9092 0.0.0.0:9092 9143=build.example:9093 0.0.0.0:9093 9144=build.example:9094 0.0.0.0:9094"},
		{"127.0.0.1", "", "9142=127.0.0.1:9092 127.0.0.1:9092 9143=127.0.0.1:9093 127.0.0.1:9093 9144=127.0.0.1:9094 127.0.0.1:9094"},
		{":9094", "h:1", "9142=h:1 :9094 9143=h:2 :9095 9144=h:3 :9096"},
		{"10.0.0.1:9092", "", "9092=10.0.0.1:9092 10.0.0.1:9092 9093=10.0.0.1:9093 10.0.0.1:9093 9094=10.0.0.1:9094 10.0.0.1:9094"},
		{"[::]:19092", "[2001:db8::1]:2", "9092=[2001:db8::1]:2 [::]:19092 9093=[2001:db8::1]:3 [::]:19093 9094=[2001:db8::1]:4 [::]:19094"},
	} {
		o := defaults()
		o.Listen, o.Advertise = c.listen, c.advertise
		cl, err := open(env.OS(""), o, t.TempDir(), new(reservedPorts))
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, n := range cl.Nodes {
			if n.isBroker() {
				got = append(got, strings.TrimPrefix(n.Addresses.Kafka, host+":")+"="+n.Addresses.External+" "+n.listen)
			}
		}
		if s := strings.TrimSpace(strings.Join(got, " ")); s != c.want {
			t.Errorf("--listen %q --advertise %q: %s\nwant %s", c.listen, c.advertise, s, c.want)
		}
	}
}

// The nodes receive the external addresses on their command line, so the next start can use other addresses.
func TestExternalAddressesCanChange(t *testing.T) {
	dir, e := t.TempDir(), env.OS("")
	for _, advertise := range []string{"first:1000", "second:2000", ""} {
		o := defaults()
		if o.Nodes, o.Advertise = 1, advertise; advertise != "" {
			o.Listen = "0.0.0.0:9092"
		}
		cl, err := open(e, o, dir, new(reservedPorts))
		if err != nil {
			t.Fatal(err)
		}
		if err := prepare(e, o, cl, dir); err != nil {
			t.Fatal(err)
		}
		n := cl.Nodes[0]
		var set []string
		for i := 4; i < len(n.Argv); i += 2 {
			set = append(set, n.Argv[i+1])
		}
		cfg, _, err := node.Load(e.FS, node.Sources{File: n.Config, Set: set})
		if err != nil {
			t.Fatal(err)
		}
		kafka, _ := cfg.Advertised(node.KafkaListener)
		external, _ := cfg.Advertised(externalListener)
		if got := strings.TrimPrefix(node.Address(external), ":0"); got != advertise || kafka.Host != host {
			t.Errorf("KAFKA %v, EXTERNAL %q, want %q", kafka, got, advertise)
		}
	}
}

// The first start had no --listen, so a node uses this port on loopback.
func TestExternalPortThatANodeUses(t *testing.T) {
	dir, e, reserved := t.TempDir(), env.OS(""), new(reservedPorts)
	o := Options{Nodes: 1, Brokers: -1}
	cl, err := open(e, o, dir, reserved)
	if err != nil {
		t.Fatal(err)
	}
	if err := reserved.release(); err != nil {
		t.Fatal(err)
	}
	_, port, _ := strings.Cut(cl.Kafka[0], ":")
	o.Listen, o.Advertise = ":"+port, "h:1"
	if cl, err = open(e, o, dir, reserved); err != nil {
		t.Fatal(err)
	}
	defer reserved.release()
	if err := reserved.hold(e, cl.Nodes[0]); err == nil || !strings.Contains(err.Error(), "--listen: address :"+port+" is in use") {
		t.Error(err)
	}
}
