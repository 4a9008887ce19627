package node

import (
	"strings"
	"testing"

	"github.com/quorate/quorate/quorum/raftnode"
)

func TestDescriptorLimits(t *testing.T) {
	for _, roles := range [][]Role{{Broker}, {Controller}, {Broker, Controller}} {
		c := &Config{Roles: roles}
		for limit := descriptorsMin; limit <= 1<<20; limit += 1 + limit/10 {
			d, err := divideDescriptors(limit, c)
			if err != nil {
				t.Fatal(err)
			}
			taken := d.kafka + d.controllerKafka + d.grpc + d.logFiles + httpConnectionsMax
			if c.Has(Controller) {
				taken += raftnode.ConnectionsMax
			}
			if reserve := limit - taken; reserve < limit/32 || d.grpc < 1 || c.Has(Controller) && d.controllerKafka < 1 || c.Has(Broker) && (d.kafka < 1 || d.logFiles < 1) {
				t.Errorf("%v, limit %d: %+v leaves %d", roles, limit, d, reserve)
			}
		}
	}
	if _, err := divideDescriptors(descriptorsMin-1, &Config{}); err == nil || !strings.Contains(err.Error(), "ulimit -n") {
		t.Errorf("a limit that is too low: %v, want the next step", err)
	}
}
