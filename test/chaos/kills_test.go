package chaos_test

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/quorate/quorate/test/cluster"
)

// TestRandomKills kills one node after the other with kill -9 at a random time, often during its start, and starts it
// again immediately. The next start must always succeed. KILLS= sets the number of kills.
func TestRandomKills(t *testing.T) {
	kills := setting(t, "KILLS", 10)
	if kills == 0 {
		t.Skip("KILLS=0 disables this test")
	}
	seed := setting(t, "SEED", fixedSeed)
	t.Logf("run this schedule again: make chaos ROUNDS=0 KILLS=%d SEED=%d", kills, seed)
	draw := rand.New(rand.NewPCG(seed, 1))
	c := cluster.Start(t, cluster.Options{Set: profile})
	c.Must(t, "topic", "create", topic, "--partitions", "3", "--replication-factor", "3")
	observer := cluster.Observe(t, c)
	w := c.StartWriters(t, topic, cluster.WriterOptions{Idempotent: 2, Plain: 1, Pause: 5 * time.Millisecond})
	nodes := append(c.IDs("controller"), c.IDs("broker")...)
	for n := range kills {
		node := nodes[draw.IntN(len(nodes))]
		uptime := time.Duration(draw.IntN(1500)) * time.Millisecond
		<-time.After(uptime)
		c.Kill(t, node)
		c.Restart(t, node)
		churn(t, c, int(n))
	}
	c.WholeISRs(t, recoveryMax)
	w.Stop(t)
	c.VerifyReplicas(t, topic, w.Acks(), nil)
	observer.Check(t)
	noPanics(t, c)
	c.SameDumps(t)
	t.Logf("%d kills; observed %s", kills, observer)
}

// churn creates and deletes topics continuously, so that kills occur during creations, new segments and deletions. A
// command may fail because of a kill.
func churn(t *testing.T, c *cluster.Cluster, n int) {
	t.Helper()
	if n%5 != 0 {
		return
	}
	c.CLI(t, "topic", "create", fmt.Sprintf("churn-%d", n), "--partitions", "2", "--replication-factor", "3", "--no-wait", "--timeout", "3s")
	if n >= 10 {
		c.CLI(t, "topic", "delete", fmt.Sprintf("churn-%d", n-10), "--no-wait", "--timeout", "3s")
	}
}
