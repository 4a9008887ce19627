package cluster_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/cmd/quorate/dev"
	"github.com/quorate/quorate/internal/chaos"
	"github.com/quorate/quorate/internal/client"
	"github.com/quorate/quorate/internal/env"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	"github.com/quorate/quorate/test/cluster"
	"github.com/quorate/quorate/test/quoratetest"
)

// sequences contains faults for three controllers and two brokers, and the nodes that do not run afterwards. A fault with
// "?" would change nothing: `quorate dev` refuses it, and quoratetest ignores it.
var sequences = []struct{ faults, want string }{
	{"kill 1", "1 ended"},
	{"pause 1; pause 1001", "1 paused, 1001 paused"},
	{"pause 1; pause 1; resume 1", ""},
	{"pause 1; kill 1", "1 ended"},
	{"pause 1; kill 1; restart 1", ""},
	{"pause 1001; restart 1001", ""},
	{"kill 2; ?pause 2; ?kill 2; restart 2", ""},
	{"kill 2; ?resume 2", "2 ended"},
	{"pause 1; power-off 1,2; restart 1", "2 ended"},
	{"kill 1002; power-off *; restart 1001,1002,1003", "1 ended, 2 ended"},
	{"pause 1; cut 1 2; heal 1 *; heal 1", "1 paused"},
	{"cut 1; ?heal 1 2; pause 2; kill 1003; heal", ""},
	{"delay 1001 * 1h; delay 1001 * 1ms; delay 1002 * 1h; delay 1002 * 1ms", ""},
	{"pause 1; wipe 1; kill 2; wipe 2", ""},
	{"pause 1003; wipe 1003; kill 1001", "1001 ended"},
}

// The same faults give the same states of the nodes, whether they are processes or run in memory.
func TestRunnersAgree(t *testing.T) {
	t.Parallel()
	t.Run("memory", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			runSequences(t, quoratetest.New(t, quoratetest.Controllers(3), quoratetest.Brokers(2)))
		})
	})
	t.Run("processes", func(t *testing.T) {
		c := cluster.Start(t, cluster.Options{Brokers: 2, Faults: true})
		faults, err := dev.Connect(env.OS(""), c.Controllers)
		noError(t, err)
		runSequences(t, faults)
	})
}

func runSequences(t *testing.T, c chaos.Cluster) {
	for _, s := range sequences {
		for text := range strings.SplitSeq(s.faults, "; ") {
			text, useless := strings.CutPrefix(text, "?")
			words := append(strings.Fields(text), "", "", "")
			f := chaos.Fault{Kind: chaos.Kind(words[0]), Node: words[1], Peer: words[2]}
			f.Delay, _ = time.ParseDuration(words[3])
			if err := c.Inject(t.Context(), f); err != nil && !useless {
				t.Fatalf("%s: %v: %v", s.faults, f, err)
			}
		}
		nodes, err := c.Nodes(t.Context())
		noError(t, err)
		var got []string
		for _, n := range nodes {
			if n.State != chaos.Running {
				got = append(got, fmt.Sprint(n.ID, " ", n.State))
			}
		}
		if strings.Join(got, ", ") != s.want {
			t.Errorf("%s: got %q, want %q", s.faults, got, s.want)
		}
		awaitQuorum(t, c.Access(), s.faults)
		noError(t, c.Inject(t.Context(), chaos.Fault{Kind: chaos.Heal}))
	}
}

// awaitQuorum waits until a controller is active. After each sequence, two voters run and can reach each other.
func awaitQuorum(t *testing.T, a chaos.Access, faults string) {
	controllers, err := client.New(client.Config{Network: a.Network, Controllers: a.Controllers})
	noError(t, err)
	defer controllers.Close()
	cluster.Eventually(t, time.Minute, "a controller is active after "+faults, func() error {
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		_, err := controllerpb.NewReaderApiClient(controllers).ListBrokers(ctx, &controllerpb.ListBrokersRequest{})
		return err
	})
}
