package node_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/internal/client"
	"github.com/quorate/quorate/internal/node"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

const bothQuorums = "controller.quorum.bootstrap.servers=n9" + grpcPort + ",n1" + grpcPort

// startRealQuorum starts the controller n1 and the broker n2. Their bootstrap servers also name n9.
func startRealQuorum(t *testing.T) (c *killable, controller, broker *killableNode) {
	c = newKillable(t)
	controller, broker = c.add("n1", 1, "controller", node.RandomUUID(), bothQuorums), c.add("n2", 2, "broker", node.RandomUUID(), bothQuorums)
	c.runReady(controller)
	c.runReady(broker)
	return c, controller, broker
}

// command returns a new client, like that of a command.
func (c *killable) command(hosts ...string) *client.Client {
	for i := range hosts {
		hosts[i] += grpcPort
	}
	cl := orPanic(client.New(client.Config{Network: c.network.Host("client"), Controllers: hosts}))
	c.t.Cleanup(func() { cl.Close() })
	return cl
}

func (c *killable) listBrokers(hosts ...string) (int, error) {
	ctx, cancel := context.WithTimeout(c.t.Context(), 2*time.Second)
	defer cancel()
	r, err := controllerpb.NewReaderApiClient(c.command(hosts...)).ListBrokers(ctx, &controllerpb.ListBrokersRequest{})
	return len(r.GetBrokers()), err
}

func TestSecondQuorumRefusesToServe(t *testing.T) {
	const why = "the cluster already has a quorum with another history (controller 1 at n1:3)"
	for _, realIsDown := range []bool{false, true} {
		t.Run(fmt.Sprint("real quorum down: ", realIsDown), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, controller, broker := startRealQuorum(t)
				second := c.add("n9", 9, "controller", node.RandomUUID(), bothQuorums)
				if realIsDown {
					controller.stop()
					c.runReady(second)
					c.runReady(controller)
					time.Sleep(3 * time.Second)
				} else {
					c.run(second)
				}
				_, err := c.listBrokers("n9")
				wantText(t, err, why)
				wantText(t, c.get(&second.tlsNode, "/readyz"), why)
				time.Sleep(5 * time.Second)
				wantText(t, c.get(&controller.tlsNode, "/readyz"), "200 OK")
				wantText(t, c.get(&broker.tlsNode, "/readyz"), "200 OK")

				controller.stop()
				second.stop()
				c.run(second)
				_, err = c.listBrokers("n9", "n1")
				wantText(t, err, why)
			})
		})
	}
}

// The second quorum has no bootstrap server but itself, so it serves, as one of an earlier release does.
func TestBrokersAndCommandsIgnoreASecondQuorum(t *testing.T) {
	for _, name := range []string{"broker runs", "broker restarts", "broker of an earlier release restarts"} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, controller, broker := startRealQuorum(t)
				second := c.add("n9", 9, "controller", node.RandomUUID(), "controller.quorum.bootstrap.servers=n9"+grpcPort)
				for range 4 { // its epoch becomes the higher one
					c.runReady(second)
					second.stop()
				}
				c.runReady(second)
				for range 6 {
					if n, err := c.listBrokers("n9", "n1"); n != 1 || err != nil {
						t.Fatalf("a command found %d brokers, %v", n, err)
					}
				}
				if a := c.command("n9", "n1").Statuses(t.Context()); !errors.Is(a[0].Err, client.ErrOtherQuorum) || a[1].Err != nil {
					t.Errorf("statuses: %v", a)
				}
				time.Sleep(2 * time.Second)
				controller.stop()
				if name != "broker runs" {
					broker.stop()
					if strings.Contains(name, "earlier") {
						if err := broker.disk.Remove("/data/metadata-quorum-checkpoint"); err != nil {
							t.Fatal(err)
						}
					}
					c.run(broker)
				}
				time.Sleep(12 * time.Second)
				if n, err := c.listBrokers("n9"); n != 0 || err != nil {
					t.Errorf("the second quorum has %d brokers, %v", n, err)
				}
				c.runReady(controller)
				time.Sleep(5 * time.Second)
				wantText(t, c.get(&broker.tlsNode, "/readyz"), "200 OK")
			})
		})
	}
}
