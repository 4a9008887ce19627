package quoratetest_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/test/quoratetest"
)

func TestKilledBrokerDoesNotWaitForItsOldSession(t *testing.T) {
	for name, options := range map[string][]quoratetest.Option{
		"one node":    {quoratetest.Combined(1)},
		"only broker": {quoratetest.Brokers(1)},
		"two brokers": {quoratetest.Combined(1), quoratetest.Brokers(1)},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newServers(t, append(options, quoratetest.Set("controlled.shutdown.enable", "false"))...)
				n := c.Plan().Nodes[len(c.Plan().Nodes)-1]
				for round := range 3 {
					c.Kill(n.ID)
					begun := time.Now()
					c.Restart(n.ID)
					if c.awaitReady(n.Name()); time.Since(begun) > time.Second {
						t.Errorf("round %d: ready after %v", round, time.Since(begun))
					}
				}
			})
		})
	}
}

// A second process has the id and the directory id of a live broker, as on a copy of its directory.
func TestCopyDoesNotDisplaceLiveBroker(t *testing.T) {
	for _, name := range []string{"own address", "same address"} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newServers(t, quoratetest.Brokers(1))
				live := c.Plan().Nodes[1]
				set := []string{"controller.quorum.bootstrap.servers=" + grpcOf(realController)}
				if name == "same address" {
					set = append(set, "advertised.listeners="+live.Addresses.String())
				}
				c.AddStranger("twin", live, set...).Restart()
				time.Sleep(12 * time.Second)
				c.Restart(1001) // the next process has no connection of the live broker yet
				c.awaitReady(realController)
				time.Sleep(12 * time.Second)
				wantText(t, c.get("twin", "/readyz"), "DUPLICATE_BROKER_REGISTRATION")
				wantText(t, c.get(live.Name(), "/readyz"), "200 OK")
				if strings.Contains(c.Logs(), "broker 1: fenced") {
					t.Error("the live broker was fenced")
				}
			})
		})
	}
}
