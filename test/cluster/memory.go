package cluster

import (
	"cmp"
	"context"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/internal/settings"
	"github.com/quorate/quorate/test/quoratetest"
)

// virtualPause is the default pause of writers in virtual time. There, each record costs real time and waiting costs none.
const virtualPause = 20 * time.Millisecond

// Timed reports whether `make acceptance` runs the tests. They then use processes, and check limits on elapsed time.
// Otherwise they check only what is true on every machine, and log the rest.
func Timed() bool { return os.Getenv("QUORATE_ACCEPTANCE") != "" }

// Command runs a command line of the program inside the test, against a cluster in memory.
type Command func(ctx context.Context, c *quoratetest.Cluster, args []string) (stdout, stderr string, code int)

// Scenario runs a test that needs no signal, file or port of a node. Its cluster runs in memory and in virtual time, with
// the settings of `quorate dev`. If the tests are [Timed], it runs as processes instead. In memory, only the options
// Controllers, Brokers and Set apply.
func Scenario(t *testing.T, o Options, command Command, test func(*testing.T, *Cluster)) {
	t.Helper()
	if Timed() {
		Build(t)
		test(t, Start(t, o))
		return
	}
	options := []quoratetest.Option{quoratetest.Controllers(cmp.Or(o.Controllers, 3)), quoratetest.Brokers(cmp.Or(o.Brokers, 3))}
	for _, key := range []string{"broker.heartbeat.interval.ms", "broker.session.timeout.ms"} {
		s, _ := settings.Find(key)
		options = append(options, quoratetest.Set(key, s.Default))
	}
	for _, s := range o.Set {
		key, value, _ := strings.Cut(s, "=")
		options = append(options, quoratetest.Set(key, value))
	}
	synctest.Test(t, func(t *testing.T) {
		c := &Cluster{began: time.Now(), memory: quoratetest.New(t, options...), command: command}
		a := c.Access()
		c.ClusterID, c.Kafka, c.Controllers = a.ClusterID, a.Kafka, a.Controllers
		nodes, _ := c.memory.Nodes(t.Context()) // never fails
		for _, n := range nodes {
			role := "broker"
			if n.Controller {
				role = "controller"
			}
			c.Nodes = append(c.Nodes, Node{ID: n.ID, Roles: []string{role}})
		}
		test(t, c)
	})
}

// Age returns the time since the cluster began to start.
func (c *Cluster) Age() time.Duration { return time.Since(c.began) }
