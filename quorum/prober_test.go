package quorum_test

import (
	"fmt"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/quorum/quorumtest"
)

// startMember starts a broker of pool kv on host mID. Its only listener besides KAFKA has another protocol than gRPC.
func startMember(t *testing.T, c *quorumtest.Cluster, id int32, probe string) {
	b := c.NewBroker(id, 0)
	listener := b.UseHost(t, fmt.Sprint("m", id))
	b.Registration.Listeners[1].Name, b.Registration.Pool, b.Registration.ProbeListener = "KV", "kv", probe
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			if sent, _ := io.ReadAll(conn); len(sent) > 0 {
				t.Errorf("the controller has sent %q to the listener of another program", sent)
			}
			conn.Close()
		}
	}()
	b.Register(t)
	b.Beat(t)
}

// Only a member that names its listener is fenced at once, and only if another member of its pool can take over.
func TestDeadMembersAreFencedAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := startOnHosts(t)
		startMember(t, c, 7, "KV")
		startMember(t, c, 8, "KV")
		startMember(t, c, 9, "")
		for _, step := range []struct {
			id   int32
			want bool
		}{{7, true}, {9, false}, {8, false}} {
			c.Network.Down(fmt.Sprint("m", step.id))
			<-time.After(earlyMax)
			if fenced(t, c, step.id) != step.want {
				t.Errorf("member %d: fenced is %v %v after its process has ended", step.id, !step.want, earlyMax)
			}
		}
	})
}
