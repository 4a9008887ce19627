package gate

import (
	"context"
	"errors"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/peer"

	"github.com/quorate/quorate/internal/client"
	"github.com/quorate/quorate/internal/security"
	brokerpb "github.com/quorate/quorate/proto/broker/v1"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

const (
	notAuthorized  = controllerpb.ErrorCode_ERROR_CODE_CLUSTER_AUTHORIZATION_FAILED
	invalidRequest = controllerpb.ErrorCode_ERROR_CODE_INVALID_REQUEST
	// requestIDMax limits the size of a request id in bytes, because it is written to the metadata log.
	requestIDMax = 256
)

// plainPeer is the identity of every peer without TLS, and of calls in the same process.
var plainPeer = security.Node{ID: -1, Controller: true, Broker: true}

// call is one call of a gRPC method.
type call struct {
	Gate
	method string
	rights security.Rights
	caller security.Caller
}

// identityOf returns the peer of a call's connection.
func identityOf(ctx context.Context) (from identity) {
	if p, ok := peer.FromContext(ctx); ok {
		from, _ = p.AuthInfo.(identity)
	}
	return from
}

// admit identifies the caller, and checks the rights that do not depend on the request.
func (g Gate) admit(ctx context.Context, method string) (*call, error) {
	from := identityOf(ctx)
	rights, hasRow := security.RightsOf(method)
	c := &call{Gate: g, method: method, rights: rights, caller: from.caller}
	switch {
	case !hasRow:
		return nil, c.refuse(notAuthorized, "method %s has no row in the table of rights", method)
	case !from.tls && !from.local && !g.TLS.AcceptsPlain():
		return nil, c.refuse(notAuthorized, "this listener requires TLS")
	case !from.tls:
		c.caller.Node = plainPeer
	}
	forwarded, isForwarded, err := client.Forwarded(ctx)
	switch {
	case !isForwarded:
	case !c.caller.Node.Broker:
		return nil, c.refuse(invalidRequest, "only a broker may send a request on behalf of a client, and %s is not a broker", c.caller.Principal)
	case err != nil:
		return nil, c.refuse(invalidRequest, "the forwarded client is invalid: %v", err)
	case !rights.Forwarded:
		return nil, c.refuse(notAuthorized, "a broker may not send this request on behalf of a client")
	case rights.OnlySuperBrokers && from.tls && !g.Authorizer.IsSuperUser(c.caller.Principal):
		return nil, c.refuse(notAuthorized, "a broker may forward a change of the quorum only if it is a super user: send the request to a controller "+
			"(--bootstrap-controller), or add %s to super.users", c.caller.Principal)
	default:
		c.caller = forwarded
	}
	if rights.Lasting && !c.caller.IsNode() && g.Replayed != nil && !g.Replayed() {
		return nil, errNoACLs
	}
	return c, c.authorize()
}

// authorize checks the caller's role, or the caller's rights on the cluster, in the newest metadata.
func (c *call) authorize() error {
	if c.caller.Node == plainPeer {
		return nil
	}
	err := c.Authorizer.Admit(c.Image(), c.caller, c.method)
	if refused, ok := errors.AsType[*controllerpb.RefusedError](err); ok {
		return statusOf(refused.Err)
	}
	return err
}

// checkMessage checks a request, or one message of a stream.
func (c *call) checkMessage(m any) error {
	if id := requestIDOf(m); len(id) > requestIDMax {
		return c.refuse(invalidRequest, "the request id has %d bytes, the limit is %d", len(id), requestIDMax)
	}
	if c.caller.Node == plainPeer || len(c.rights.Cluster) > 0 || c.rights.PerItem() {
		return c.checkNames(m) // in a request that users may send, a node id is not the sender's
	}
	if id, ok := senderOf(m); ok && id != c.caller.Node.ID {
		return c.refuse(notAuthorized, "the certificate names node %d, but the request names node %d", c.caller.Node.ID, id)
	}
	return nil
}

// senderOf returns the id that a node gives as its own in a request. ok is false if the request has no such field.
func senderOf(request any) (id int32, ok bool) {
	switch r := request.(type) {
	case *brokerpb.ReplicaFetchRequest:
		return r.GetReplicaId(), true
	case interface{ GetControllerId() int32 }:
		return r.GetControllerId(), true
	case interface{ GetBrokerId() int32 }:
		return r.GetBrokerId(), true
	}
	return 0, false
}

func requestIDOf(request any) string {
	if r, ok := request.(interface{ GetRequestId() string }); ok {
		return r.GetRequestId()
	}
	return ""
}

// refuse audits a refusal and returns it as a gRPC status.
func (c *call) refuse(code controllerpb.ErrorCode, format string, args ...any) error {
	e := controllerpb.NewError(code, format, args...)
	c.Audit.Refused(c.caller, c.method, e.GetMessage())
	return statusOf(e)
}

func statusOf(e *controllerpb.Error) error {
	code := codes.PermissionDenied
	if e.GetCode() == invalidRequest {
		code = codes.InvalidArgument
	}
	return client.RefusalStatus(code, &controllerpb.RefusalDetail{Error: e}).Err()
}
