package reader

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/client"
	"github.com/quorate/quorate/internal/security"
	"github.com/quorate/quorate/internal/security/acl"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// pieceItemsMax is the maximum number of ACLs or credentials in one message.
const pieceItemsMax = 1000

// DescribeAcls streams the ACLs that a filter selects.
func (s *Server) DescribeAcls(r *controllerpb.DescribeAclsRequest, stream grpc.ServerStreamingServer[controllerpb.DescribeAclsResponse]) error {
	filter := image.ACLFilterOf(r.GetFilter())
	if err := filter.Check(); err != nil {
		return invalidRequest(err)
	}
	im, err := s.source.Read(stream.Context(), r.GetOptions())
	if err != nil {
		return err
	}
	piece := &controllerpb.DescribeAclsResponse{MetadataOffset: int64(im.Offset())}
	for e := range im.ACLs().Matching(filter) {
		if piece.Acls = append(piece.Acls, image.ACLRecord(e)); len(piece.Acls) == pieceItemsMax {
			if err := stream.Send(piece); err != nil {
				return err
			}
			piece = &controllerpb.DescribeAclsResponse{MetadataOffset: piece.MetadataOffset}
		}
	}
	return stream.Send(piece)
}

// ListUsers streams the user, the mechanism and the iteration count of each SCRAM credential.
func (s *Server) ListUsers(r *controllerpb.ListUsersRequest, stream grpc.ServerStreamingServer[controllerpb.ListUsersResponse]) error {
	im, err := s.source.Read(stream.Context(), r.GetOptions())
	if err != nil {
		return err
	}
	piece := &controllerpb.ListUsersResponse{MetadataOffset: int64(im.Offset())}
	for c := range im.ScramCredentials() {
		d := &controllerpb.CredentialDescription{User: c.User, Mechanism: metadatapb.ScramMechanism(c.Mechanism), Iterations: c.Iterations}
		if piece.Credentials = append(piece.Credentials, d); len(piece.Credentials) == pieceItemsMax {
			if err := stream.Send(piece); err != nil {
				return err
			}
			piece = &controllerpb.ListUsersResponse{MetadataOffset: piece.MetadataOffset}
		}
	}
	return stream.Send(piece)
}

// CheckAccess returns the decision of this node's authorizer about an action of a principal. A node that enforces no
// ACLs returns what they would decide, so an operator can test the ACLs before enabling them.
func (s *Server) CheckAccess(ctx context.Context, r *controllerpb.CheckAccessRequest) (*controllerpb.CheckAccessResponse, error) {
	action := acl.Action{Operation: image.Narrow[acl.Operation](r.GetOperation()), Type: image.Narrow[acl.ResourceType](r.GetResourceType()), Name: r.GetResourceName()}
	invalid := cmp.Or(action.Check(), security.CheckPrincipal(r.GetPrincipal()))
	address, err := netip.ParseAddr(r.GetAddress())
	switch {
	case err != nil && r.GetAddress() != "":
		invalid = fmt.Errorf("%q is not an IP address: write it like 10.0.0.1", controllerpb.Echo(r.GetAddress()))
	case action.Operation == acl.All:
		invalid = fmt.Errorf("no request needs the operation ALL: check one of %v", action.Type.Operations())
	}
	if invalid != nil {
		return nil, invalidRequest(invalid)
	}
	im, err := s.source.Read(ctx, r.GetOptions())
	if err != nil {
		return nil, err
	}
	authorizer := cmp.Or(s.source.Authorizer(), security.NewAuthorizer(acl.Policy{}, nil))
	d := authorizer.Decide(im, security.Caller{Principal: r.GetPrincipal(), Address: address}, action)
	response := &controllerpb.CheckAccessResponse{MetadataOffset: int64(im.Offset()), Allowed: d.Allowed, Rule: d.Rule(), Enforced: s.source.Authorizer() != nil}
	if d.Entry != nil {
		response.Acl = image.ACLRecord(*d.Entry)
	}
	return response, nil
}

func invalidRequest(err error) error {
	refusal := controllerpb.NewError(controllerpb.ErrorCode_ERROR_CODE_INVALID_REQUEST, "%v", err)
	return client.RefusalStatus(codes.InvalidArgument, &controllerpb.RefusalDetail{Error: refusal}).Err()
}
