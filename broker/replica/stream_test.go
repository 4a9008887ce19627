package replica_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/broker/replica"
)

// TestHungLeader checks that the follower closes a stream that does not answer within the fetch wait and a margin. A
// new stream works when the network is repaired.
func TestHungLeader(t *testing.T) {
	bubble(t, tune{}, func(r *rig) {
		r.host(5, 0)
		r.follow(1, 0)
		r.after(time.Second)
		r.network.Cut("n1", "n2")
		r.leader.write(pid(0), 5, 0)
		r.after(30 * time.Second)
		r.want(0, "1:0-4 hw=5")
		r.network.HealAll()
		r.after(3 * time.Second)
		r.want(0, "1:0-9 hw=10")
		if n := r.leader.server.Sessions(); n != 1 {
			t.Errorf("%d sessions", n)
		}
	})
}

// TestBrokenConnection: after a connection error the follower opens a new stream and sends all positions again.
func TestBrokenConnection(t *testing.T) {
	bubble(t, tune{}, func(r *rig) {
		r.host(5, 0, 1)
		r.follow(1, 0, 1)
		r.after(time.Second)
		r.network.Sever("n1", "n2")
		r.leader.write(pid(0), 5, 0)
		r.after(200 * time.Millisecond)
		r.want(0, "1:0-9 hw=10")
		r.want(1, "1:0-4 hw=5")
	})
}

// TestServerCloseEndsStreams checks that closing the server also ends streams with a waiting request. The follower
// retries with a delay.
func TestServerCloseEndsStreams(t *testing.T) {
	bubble(t, tune{}, func(r *rig) {
		r.host(5, 0)
		r.follow(1, 0)
		r.after(100 * time.Millisecond)
		r.leader.server.Close()
		synctest.Wait()
		if n := r.leader.server.Sessions(); n != 0 {
			t.Errorf("%d sessions", n)
		}
		r.after(5 * time.Second)
		r.wantStatus(0, replica.StatusFetching)
	})
}
