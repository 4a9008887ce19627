package kafka

import (
	"bytes"
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/security"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// voterAdmin is an [Admin] that can also change the voters of the quorum.
type voterAdmin interface {
	AddController(ctx context.Context, c security.Caller, req *controllerpb.AddControllerRequest) (*controllerpb.AddControllerResponse, error)
	RemoveController(ctx context.Context, c security.Caller, req *controllerpb.RemoveControllerRequest) (*controllerpb.RemoveControllerResponse, error)
}

// addRaftVoter makes a running controller a voter (KIP-853), as `quorate quorum add` does. Kafka's tool sends only the
// address for Kafka's protocol, so the RAFT address comes from the controller's registration. The response is always
// sent after the change is committed. Adding a voter again has no effect and succeeds.
func (s *Server) addRaftVoter(r *request) {
	req := r.body.(*kmsg.AddRaftVoterRequest)
	s.changeVoters(r, req.ClusterID, req.TimeoutMillis, func(ctx context.Context, admin voterAdmin) error {
		known, ok := s.backend.Metadata.Image().Controller(image.BrokerID(req.VoterID))
		if !ok {
			return refused(kerr.BrokerIDNotRegistered.Code, fmt.Sprintf("controller %d has not registered: format it with --no-initial-controllers, "+
				"start it with the addresses of this quorum in controller.quorum.bootstrap.servers, and try again", req.VoterID))
		}
		_, err := admin.AddController(ctx, r.caller, &controllerpb.AddControllerRequest{
			ControllerId: req.VoterID, DirectoryId: req.VoterDirectoryID[:], RaftAddress: known.Address("RAFT"), RequestId: newRequestID(s.backend.Metadata.BrokerID()),
		})
		return err
	})
}

// removeRaftVoter removes a controller from the quorum permanently (KIP-853), as `quorate quorum remove` does. The
// request has no timeout.
func (s *Server) removeRaftVoter(r *request) {
	req := r.body.(*kmsg.RemoveRaftVoterRequest)
	s.changeVoters(r, req.ClusterID, configsWaitMillis, func(ctx context.Context, admin voterAdmin) error {
		_, err := admin.RemoveController(ctx, r.caller, &controllerpb.RemoveControllerRequest{
			ControllerId: req.VoterID, DirectoryId: req.VoterDirectoryID[:], RequestId: newRequestID(s.backend.Metadata.BrokerID()),
		})
		if codeOf(err) == kerr.InvalidVoterKey.Code { // Kafka identifies a voter by both ids
			return refused(kerr.VoterNotFound.Code, *messageOf(err))
		}
		return err
	})
}

// unregisterController succeeds for a controller that was removed from the quorum, because a removal also removes the
// registration. It changes nothing. Errors:
//   - CONTROLLER_ID_NOT_REGISTERED: the controller has never registered.
//   - INVALID_REQUEST: the controller is registered.
func (s *Server) unregisterController(r *request) {
	id := r.body.(*kmsg.UnregisterControllerRequest).ControllerID
	s.changeVoters(r, nil, configsWaitMillis, func(ctx context.Context, admin voterAdmin) error {
		// This node may not have applied the removal yet, so the active controller is asked.
		removal, err := admin.RemoveController(ctx, r.caller, &controllerpb.RemoveControllerRequest{ControllerId: id, Force: true, ValidateOnly: true})
		known, isKnown := s.backend.Metadata.Image().Controller(image.BrokerID(id))
		switch isStranger := codeOf(err) == kerr.VoterNotFound.Code; {
		case err != nil && !isStranger:
			return err
		case isStranger && !isKnown:
			return refused(kerr.ControllerIDNotRegistered.Code, fmt.Sprintf("controller %d is not registered: check the id", id))
		case removal.GetWasRemoved() && (!isKnown || bytes.Equal(removal.GetDirectoryId(), known.DirectoryID[:])):
			return nil
		}
		return invalidRequest("controller %d is registered, and only its removal from the quorum ends a registration: use remove-controller", id)
	})
}

// changeVoters runs a change of the quorum and answers the request. A request for another cluster causes
// INCONSISTENT_CLUSTER_ID.
func (s *Server) changeVoters(r *request, clusterID *string, timeoutMillis int32, change func(context.Context, voterAdmin) error) {
	admin, ok := s.backend.Admin.(voterAdmin)
	switch own := s.backend.Metadata.ClusterID(); {
	case !ok:
		s.refuseUnsupported(r)
	case clusterID != nil && *clusterID != own:
		r.reply(refusal(r.body, refused(kerr.InconsistentClusterID.Code, fmt.Sprintf(
			"the request is for cluster %q, but this is cluster %s: check the address", controllerpb.Echo(*clusterID), own))))
	default:
		s.forward(r, timeoutMillis, func(ctx context.Context) {
			err := change(ctx, admin)
			if err != nil {
				err = s.forwardError(err)
			}
			r.reply(refusal(r.body, err)) // the response has no other fields, also after success
		})
	}
}
