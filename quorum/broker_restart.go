package quorum

import (
	"bytes"
	"context"
	"time"

	"google.golang.org/grpc"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/client"
	"github.com/quorate/quorate/internal/security/certs"
	brokerpb "github.com/quorate/quorate/proto/broker/v1"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	"github.com/quorate/quorate/quorum/controller"
	"github.com/quorate/quorate/quorum/eventloop"
)

// describeProcessMax limits the request to the address of a broker. A registration waits for it.
const describeProcessMax = time.Second

// occupant is what the active controller finds at the registered address of a broker.
type occupant uint8

const (
	occupantUnknown   occupant = iota // the registered process, a third one, or no response
	occupantNone                      // the address refuses connections
	occupantSuccessor                 // the process that wants to register
)

// linkState is the state of the connection on which a broker has sent its newest heartbeat to this controller.
type linkState uint8

const (
	linkNone linkState = iota // there was no heartbeat
	linkOpen
	linkEnded
)

// hasEnded reports whether the registered process of a broker has ended. overdue is set if its next heartbeat should
// have arrived. The address alone is no proof, because a proxy or a name can lead to another place while the process
// runs. An open connection is no proof either, because a machine that loses power closes nothing.
func hasEnded(at occupant, link linkState, overdue bool) bool {
	switch at {
	case occupantSuccessor:
		return link != linkOpen || overdue
	case occupantNone:
		return link == linkEnded || overdue
	}
	return false
}

// endPreviousSession fences the registered process of a broker if another process wants to register, and the registered
// one has ended. Otherwise the new process would have to wait for the end of the session.
func (n *Node) endPreviousSession(ctx context.Context, r *controllerpb.RegisterBrokerRequest) {
	old, ok := n.fsm.Image().Broker(image.BrokerID(r.GetBrokerId()))
	if !ok || old.Fenced || old.InControlledShutdown || bytes.Equal(old.IncarnationID.Bytes(), r.GetIncarnationId()) ||
		old.ProbeAddress() == "" || r.GetClusterId() != n.cfg.ClusterID || n.loop.Active() == nil {
		return
	}
	p, at := brokerProcess{old.ID, old.Epoch}, n.occupantOf(ctx, old, r.GetIncarnationId())
	if at == occupantUnknown {
		return
	}
	// After an error, the registration is refused as a duplicate, and the broker repeats it.
	_ = n.fenceEarly(ctx, "BrokerRestarted", p, func(v controller.View) eventloop.Plan {
		state, _ := v.Liveness.HeartbeatState(p.id)
		if !hasEnded(at, n.processes.linkOf(p), v.Now.Sub(state.LastContact) > n.cfg.HeartbeatInterval*5/4) {
			return eventloop.PlanOf(controller.Decision[controller.Done]{}, nil)
		}
		return eventloop.PlanOf(controller.FenceRestartedBroker(v, p.id, p.epoch))
	})
}

// occupantOf asks which process listens at the address of a broker. successor is the incarnation id of the new process.
func (n *Node) occupantOf(ctx context.Context, b image.Broker, successor []byte) occupant {
	ctx, cancel := context.WithTimeout(ctx, describeProcessMax)
	defer cancel()
	prober := n.prober(certs.Broker(int32(b.ID)))
	if !probesNode(b) { // other programs do not describe their process
		if prober.isRefused(ctx, b) {
			return occupantNone
		}
		return occupantUnknown
	}
	// The connection is new, because an older one may still lead to the previous process.
	conn, err := grpc.NewClient(client.Target(b.ProbeAddress()), client.DialOptions(prober.nodes)...)
	if err != nil {
		return occupantUnknown
	}
	defer conn.Close()
	process, err := brokerpb.NewProcessApiClient(conn).DescribeProcess(ctx, &brokerpb.DescribeProcessRequest{})
	switch {
	case err == nil && bytes.Equal(process.GetIncarnationId(), successor):
		return occupantSuccessor
	case err != nil && prober.isRefused(ctx, b):
		return occupantNone
	}
	return occupantUnknown
}
