package broker

import (
	"context"
	"time"

	"github.com/quorate/quorate/fsm/image"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// RegisterBroker implements [lifecycle.Controller].
func (b *Broker) RegisterBroker(ctx context.Context, r *controllerpb.RegisterBrokerRequest) (*controllerpb.RegisterBrokerResponse, error) {
	return b.grpc.broker.RegisterBroker(ctx, r)
}

// BrokerHeartbeat implements [lifecycle.Controller].
func (b *Broker) BrokerHeartbeat(ctx context.Context, r *controllerpb.BrokerHeartbeatRequest) (*controllerpb.BrokerHeartbeatResponse, error) {
	return b.grpc.broker.BrokerHeartbeat(ctx, r)
}

// Metadata returns the newest image that the broker has received.
func (b *Broker) Metadata() *image.Image { return b.newest.Image() }

// controllerRetryMin and controllerRetryMax limit the pause between two attempts of a request to the controller.
const (
	controllerRetryMin = 100 * time.Millisecond
	controllerRetryMax = time.Second
)

// callTimeout is the timeout of requests to the controller that have no other deadline.
const callTimeout = 5 * time.Second

func (b *Broker) allocateProducerIDs(ctx context.Context) (idBlock, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	a, err := b.grpc.broker.AllocateProducerIds(ctx, &controllerpb.AllocateProducerIdsRequest{
		BrokerId: int32(b.cfg.ID), BrokerEpoch: int64(b.epoch()),
	})
	if err != nil {
		return idBlock{}, err
	}
	return idBlock{first: a.FirstProducerId, end: a.FirstProducerId + int64(a.Count)}, nil
}

// Ready reports whether the broker serves requests. If it does not, reason is the cause. Any goroutine may call it at
// any time.
func (b *Broker) Ready() (ok bool, reason string) { return b.member.Ready() }

// Notice returns a message if the operator must still confirm an offline recovery of the quorum, otherwise "". The
// broker can be ready although there is such a message.
func (b *Broker) Notice() string { return b.member.Present().Lineage().Notice() }
