package quoratetest_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/internal/client"
	"github.com/quorate/quorate/internal/cluster"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	"github.com/quorate/quorate/test/quoratetest"
)

// The hosts of the controller of the cluster, and of a controller that was formatted for a quorum of its own.
const realController, secondController = "controller-1001", "controller-9"

const bootstrapKey = "controller.quorum.bootstrap.servers"

var bothQuorums = grpcOf(secondController) + "," + grpcOf(realController)

// startRealQuorum starts a controller and a broker, whose bootstrap servers also name the second controller. It formats
// the second controller with these bootstrap servers.
func startRealQuorum(t *testing.T, bootstrap string) (servers, quoratetest.Stranger) {
	c := newServers(t, quoratetest.Brokers(1), quoratetest.Set(bootstrapKey, bothQuorums))
	return c, c.AddStranger(secondController, cluster.Node{ID: 9, Controller: true}, bootstrapKey+"="+bootstrap)
}

func (c servers) listBrokers(controllers string) (int, error) {
	ctx, cancel := context.WithTimeout(c.t.Context(), 2*time.Second)
	defer cancel()
	r, err := controllerpb.NewReaderApiClient(c.client(nil, strings.Split(controllers, ",")...)).ListBrokers(ctx, &controllerpb.ListBrokersRequest{})
	return len(r.GetBrokers()), err
}

func TestSecondQuorumRefusesToServe(t *testing.T) {
	const why = "the cluster already has a quorum with another history (controller 1001 at controller-1001:9192)"
	for _, realIsDown := range []bool{false, true} {
		t.Run(fmt.Sprint("real quorum down: ", realIsDown), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, second := startRealQuorum(t, bothQuorums)
				if realIsDown {
					c.Kill(1001)
					second.Restart()
					c.awaitReady(secondController)
					c.Restart(1001)
					c.awaitReady(realController)
					time.Sleep(3 * time.Second)
				} else {
					second.Restart()
				}
				_, err := c.listBrokers(grpcOf(secondController))
				wantText(t, err, why)
				wantText(t, c.get(secondController, "/readyz"), why)
				time.Sleep(5 * time.Second)
				wantText(t, c.get(realController, "/readyz"), "200 OK")
				wantText(t, c.get("broker-1", "/readyz"), "200 OK")

				c.Kill(1001)
				second.Restart()
				_, err = c.listBrokers(bothQuorums)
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
				c, second := startRealQuorum(t, grpcOf(secondController))
				for range 5 { // its epoch becomes the higher one
					second.Restart()
					c.awaitReady(secondController)
				}
				for range 6 {
					if n, err := c.listBrokers(bothQuorums); n != 1 || err != nil {
						t.Fatalf("a command found %d brokers, %v", n, err)
					}
				}
				if a := c.client(nil, grpcOf(secondController), grpcOf(realController)).Statuses(t.Context()); !errors.Is(a[0].Err, client.ErrOtherQuorum) || a[1].Err != nil {
					t.Errorf("statuses: %v", a)
				}
				time.Sleep(2 * time.Second)
				c.Kill(1001)
				if name != "broker runs" {
					c.Kill(1)
					if strings.Contains(name, "earlier") {
						if err := c.Disk(1).Remove("/data/metadata-quorum-checkpoint"); err != nil {
							t.Fatal(err)
						}
					}
					c.Restart(1)
				}
				time.Sleep(12 * time.Second)
				if n, err := c.listBrokers(grpcOf(secondController)); n != 0 || err != nil {
					t.Errorf("the second quorum has %d brokers, %v", n, err)
				}
				c.Restart(1001)
				c.awaitReady(realController)
				time.Sleep(5 * time.Second)
				wantText(t, c.get("broker-1", "/readyz"), "200 OK")
			})
		})
	}
}
