package main

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/quorate/quorate/cmd/quorate/inspect"
	"github.com/quorate/quorate/internal/security/certs"
	"github.com/quorate/quorate/internal/security/certs/certstest"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

func TestBrokerList(t *testing.T) {
	w := newWorld(t)
	w.fenced[3] = true
	w.golden(t, "broker_list.txt", nil)
}

// The commands use the most secure client listener for which they have credentials, and prefer KAFKA to an equal one.
func TestKafkaAddress(t *testing.T) {
	store := certstest.New(t, "cluster").Store(t, certs.Request{})
	for _, c := range []struct {
		brokers string // their listeners as NAME or NAME:PROTOCOL
		tls     *certs.Store
		want    string
	}{
		{"GRPC,EXTERNAL,KAFKA", nil, "[KAFKA:1]"}, {"GRPC,EXTERNAL", nil, "[EXTERNAL:1]"}, {"GRPC", nil, ""},
		{"KAFKA,NEW:SSL", store, "[NEW:1]"}, {"KAFKA,NEW:SSL", nil, "[KAFKA:1]"}, {"KAFKA,NEW:SSL KAFKA", store, "[KAFKA:1 KAFKA:1]"},
		{"KAFKA:SASL_SSL", store, ""},
	} {
		var brokers []*controllerpb.BrokerDescription
		for listeners := range strings.FieldsSeq(c.brokers) {
			r := &metadatapb.RegisterBroker{}
			for l := range strings.SplitSeq(listeners, ",") {
				name, protocol, _ := strings.Cut(l, ":")
				r.Listeners = append(r.Listeners, &metadatapb.Listener{Name: name, Host: name, Port: 1, SecurityProtocol: protocol})
			}
			brokers = append(brokers, &controllerpb.BrokerDescription{Registration: r})
		}
		got := ""
		if client, err := (inspect.Kafka{TLS: c.tls}).Connect(t.Context(), brokers); err == nil {
			got = fmt.Sprint(client.OptValue(kgo.SeedBrokers))
			client.Close()
		}
		if got != c.want {
			t.Errorf("%s: %q, want %q", c.brokers, got, c.want)
		}
	}
}

func TestIPv6ListenerHasBrackets(t *testing.T) {
	r := &metadatapb.RegisterBroker{Listeners: []*metadatapb.Listener{{Name: "KAFKA", Host: "2001:db8::1", Port: 9092}}}
	if got := listenerAddress(r, "KAFKA"); got != "[2001:db8::1]:9092" {
		t.Errorf("%s, want [2001:db8::1]:9092", got)
	}
}
