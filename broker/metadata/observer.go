package metadata

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/client"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// errNotActive ends an observer's stream from a standby, because the active controller has each change first.
var errNotActive = errors.New("metadata: another controller is active")

// observer runs a [Follower] for [Watch]. It opens the follower's streams, and decides when the watch ends. Only the
// goroutine of the current stream changes its fields.
type observer struct {
	follower *Follower
	observe  Open
	end      func(error)

	// tried is the newest active controller to which the observer has changed. It changes once to each, because the address
	// may be unreachable.
	tried *controllerpb.ActiveController
	// failed contains the error of each controller that has failed since the last message of any controller.
	failed map[string]error
}

func newObserver(c *client.Client, next *nextUpdate, end func(error)) *observer {
	cfg := client.ConfigOf(c)
	o := &observer{observe: via(c, controllerpb.MetadataStreamClient.Observe), end: end, failed: map[string]error{}}
	o.follower = New(Config{
		ClusterID: cfg.ClusterID, Controllers: c.Known(), Logger: cfg.Logger,
		Taken: func(im *image.Image) {
			if o.follower.isUp {
				next.put(im, o.follower.entry)
			}
		},
		CaughtUp: func() { next.put(o.follower.image(), nil) },
	}, o.open)
	o.follower.acceptsMasked = true
	return o
}

func (o *observer) open(ctx context.Context, address string, r *controllerpb.FollowRequest) (Stream, error) {
	if alarm := o.follower.Alarm(); alarm != "" {
		o.end(fmt.Errorf("metadata: the watch cannot continue its image, start a new one: %s", alarm))
	}
	stream, err := o.observe(ctx, address, r)
	if err != nil {
		return nil, o.fail(address, err)
	}
	return &observedStream{stream, o, address}, nil
}

// fail records the error of a controller and returns it. It ends the watch if all controllers have failed, and most of them
// have refused.
func (o *observer) fail(address string, err error) error {
	if errors.Is(err, client.ErrClosed) {
		o.end(err)
	}
	if status.Code(err) == codes.Unimplemented {
		err = &client.Refusal{
			Code:    controllerpb.ErrorCode_ERROR_CODE_UNSUPPORTED_VERSION,
			Message: address + " does not serve observers: use the address of a controller of release 0.3.0 or later",
		}
	}
	if code := status.Code(err); o.failed[address] == nil || code != codes.Canceled && code != codes.DeadlineExceeded { // these hide the cause
		o.failed[address] = err
	}
	if refusal := verdict(o.addresses(), o.failed); refusal != nil {
		o.end(refusal)
	}
	return err
}

func (o *observer) addresses() []string {
	return controllerAddresses(o.follower.addresses, o.follower.image())
}

// verdict returns a refusal if each address has failed, and more than half of them have refused. A single refusal may come
// from an outdated address.
func verdict(addresses []string, failed map[string]error) error {
	var refusals []*client.Refusal
	for _, address := range addresses {
		if failed[address] == nil {
			return nil
		}
		if r, ok := client.AsRefusal(failed[address]); ok && r.Code != controllerpb.ErrorCode_ERROR_CODE_NOT_CONTROLLER {
			refusals = append(refusals, r)
		}
	}
	switch {
	case 2*len(refusals) <= len(addresses):
		return nil
	case refusals[0].Code == controllerpb.ErrorCode_ERROR_CODE_INCONSISTENT_CLUSTER_ID:
		return fmt.Errorf("%w: %w", ErrForeignCluster, refusals[0])
	}
	return refusals[0]
}

// explain adds to the end of a deadline why no controller has served the watch. The follower must have ended.
func (o *observer) explain(err error) error {
	if !errors.Is(err, context.DeadlineExceeded) || o.follower.isUp {
		return err
	}
	for _, address := range o.addresses() {
		err = fmt.Errorf("%w; %s: %v", err, address, cmp.Or(o.failed[address], errors.New("no failure")))
	}
	return &client.NoControllerError{Reason: err}
}

// observedStream passes the messages and the end of a stream to the observer.
type observedStream struct {
	Stream
	o       *observer
	address string
}

func (s *observedStream) Recv() (*controllerpb.FollowFrame, error) {
	o := s.o
	frame, err := s.Stream.Recv()
	if err != nil {
		return nil, o.fail(s.address, err)
	}
	clear(o.failed)
	p := frame.GetPosition()
	active := p.GetActiveController()
	isNew := cmp.Or(cmp.Compare(active.GetLineage(), o.tried.GetLineage()), cmp.Compare(active.GetControllerEpoch(), o.tried.GetControllerEpoch())) > 0
	if isNew && active.GetAddress() != "" && active.GetNodeId() != p.GetNodeId() {
		o.tried = active
		o.follower.Observe(image.LineageNumber(p.GetLineage()), image.NoOffset, active)
		return nil, errNotActive
	}
	return frame, nil
}
