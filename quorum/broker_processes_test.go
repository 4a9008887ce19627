package quorum_test

import (
	"fmt"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/quorum/controller"
	"github.com/quorate/quorate/quorum/quorumtest"
)

// earlyMax is the longest time after which a broker whose process has ended must be fenced.
const earlyMax = 100 * time.Millisecond

// startOnHosts starts a quorum with three brokers on separate hosts, which are named b1, b2 and b3. It returns their
// GRPC listeners.
func startOnHosts(t *testing.T) (*quorumtest.Cluster, []net.Listener) {
	t.Helper()
	c := quorumtest.Start(t, quorumtest.Options{})
	var listeners []net.Listener
	for id := range int32(3) {
		b := c.NewBroker(id+1, 0)
		listeners = append(listeners, b.UseHost(t, fmt.Sprintf("b%d", id+1)))
		b.Register(t)
		b.Beat(t)
	}
	return c, listeners
}

func TestDeadBrokersAreFencedAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := startOnHosts(t)
		c.Network.Down("b1")
		c.Network.Down("b2")
		<-time.After(earlyMax)
		for id, want := range map[int32]bool{1: true, 2: true, 3: false} {
			if fenced(t, c, id) != want {
				t.Errorf("broker %d: fenced is %v %v after two processes have ended", id, !want, earlyMax)
			}
		}
	})
}

func TestBrokerThatDiedWithTheControllerIsFencedAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := startOnHosts(t)
		first := c.Active(t)
		c.Network.Down("b1")
		c.Kill(t, first)
		c.Active(t, first)
		<-time.After(earlyMax)
		if !fenced(t, c, 1) || fenced(t, c, 2) {
			t.Errorf("%v after another controller became active: fenced(1)=%v fenced(2)=%v", earlyMax, fenced(t, c, 1), fenced(t, c, 2))
		}
		c.Run(t, first)
	})
}

// The session of a broker that cannot be reached lasts until its timeout.
func TestUnreachableBrokerKeepsItsSession(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := startOnHosts(t)
		c.Network.Isolate("b1")
		c.Network.Sever("b1", "*")
		session := controller.DefaultLimits().SessionTimeout
		<-time.After(session - time.Second)
		if fenced(t, c, 1) {
			t.Error("a broker was fenced although its address does not refuse connections")
		}
		<-time.After(time.Second + 2*controller.TickInterval)
		if !fenced(t, c, 1) {
			t.Errorf("the broker is not fenced after %v", session)
		}
	})
}

// A live broker whose address refuses connections returns with its next heartbeat. It is fenced only once.
func TestRefusingAddressFencesOnlyOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, listeners := startOnHosts(t)
		listeners[0].Close()
		for round, want := range []bool{true, false, false} {
			c.Network.Sever("b1", "*")
			<-time.After(earlyMax)
			if fenced(t, c, 1) != want {
				t.Errorf("round %d: fenced is %v", round, !want)
			}
			<-time.After(2 * time.Second)
			if fenced(t, c, 1) {
				t.Errorf("round %d: the broker did not return", round)
			}
		}
	})
}

// Proxies in front of all brokers refuse connections, and another controller becomes active. No live broker is fenced.
func TestRefusalsOfAllBrokersFenceNone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, listeners := startOnHosts(t)
		for _, l := range listeners {
			l.Close()
		}
		first := c.Active(t)
		before := first.Node.Metadata()
		c.Kill(t, first)
		next := c.Active(t, first)
		<-time.After(2 * controller.DefaultLimits().SessionTimeout)
		c.Network.Sever("*", "*")
		<-time.After(5 * time.Second)
		for was := range before.Brokers() {
			if is, _ := next.Node.Metadata().Broker(was.ID); is.Fenced || is.StateSinceMs != was.StateSinceMs {
				t.Errorf("broker %v was fenced", was.ID)
			}
		}
	})
}

func TestLastBrokerKeepsItsSessionDespiteRefusals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := startOnHosts(t)
		for id := range int32(3) {
			c.Network.Down(fmt.Sprintf("b%d", id+1))
			<-time.After(earlyMax)
			if want := id < 2; fenced(t, c, id+1) != want {
				t.Errorf("broker %d: fenced is %v", id+1, !want)
			}
		}
		<-time.After(controller.DefaultLimits().SessionTimeout)
		if !fenced(t, c, 3) {
			t.Error("the last broker is not fenced after its session")
		}
	})
}
