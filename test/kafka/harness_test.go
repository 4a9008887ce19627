package kafka_test

import (
	"strings"
	"testing"

	"github.com/quorate/quorate/test/kafka"
)

// Each release starts without Quorate, so a failure of another test is not caused by the release or the JVM.
func TestReleasesRunAlone(t *testing.T) {
	for _, version := range []string{kafka.Newest, kafka.OldestBroker, kafka.OldestImport} {
		t.Run(version, func(t *testing.T) {
			k := kafka.Get(t, version)
			q, _ := k.Controllers(t, "q1Sh-9_ISia_zwGINzRvyQ", []int{1001})
			b := k.Broker(t, q, 1)
			b.AwaitReady(t)
			k.Must(t, "kafka-topics", "--bootstrap-server", b.Address, "--create", "--topic", "orders")
			if r := k.Tool(t, "kafka-topics", "--bootstrap-server", b.Address, "--create", "--topic", "orders"); r.Code != 1 || !strings.Contains(r.Stdout, "already exists") {
				t.Errorf("a second creation: %v", r)
			}
		})
	}
}
