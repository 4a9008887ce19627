package security

import (
	"strings"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/security/acl"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// Access holds the rights of one caller for one request, in one metadata image. Its methods take the required
// operations from the request's row in the table of rights.
type Access struct {
	Rights
	authorizer *Authorizer
	im         *image.Image
	caller     Caller
	request    string
}

// Admit checks the rights that do not depend on the content of the request: the role of a node, or the operations of a
// user on the cluster. It audits a refusal, and returns it as a [controllerpb.RefusedError] with the code
// CLUSTER_AUTHORIZATION_FAILED. Roles are checked even if no ACLs are enforced.
func (x *Access) Admit() error {
	switch node := x.caller.Node; {
	case x.Open, x.Controllers && node.Controller, x.Brokers && node.Broker:
		return nil
	case x.caller.IsNode():
		return x.refuseRole("a node with this role may not send the request")
	case len(x.Cluster) == 0 && !x.PerItem():
		return x.refuseRole("users may not send the request")
	}
	for _, o := range x.Cluster {
		if !x.record(x.decide(acl.OnCluster(o))) {
			return x.refusal(o, acl.Cluster)
		}
	}
	return nil
}

// Check returns a [controllerpb.RefusedError] unless the caller has the required right on a resource that the request
// names. It audits the result.
func (x *Access) Check(t acl.ResourceType, name string) error {
	if !x.record(x.decide(acl.Action{Operation: x.on(t), Type: t, Name: name})) {
		return x.refusal(x.on(t), t)
	}
	return nil
}

// Sees reports whether Check would succeed, without an audit line. It filters resources that the request does not name.
func (x *Access) Sees(t acl.ResourceType, name string) bool {
	_, d := x.decide(acl.Action{Operation: x.on(t), Type: t, Name: name})
	return d.Allowed
}

// CheckAny reports whether the caller has the required right on any resource of a type (KIP-679). It audits the result.
func (x *Access) CheckAny(t acl.ResourceType) bool {
	action, d := x.decide(acl.Action{Operation: x.on(t), Type: t})
	if !d.Allowed && action.Operation != 0 {
		entries, policy := x.authorizer.rules(x.im)
		d = entries.AuthorizeAny(policy, x.caller.Principal, x.caller.Address, action.Operation, t)
	}
	return x.record(action, d)
}

// Allows reports whether the caller may perform an operation that the row does not require. It writes no audit line.
// The result selects optional fields of a response.
func (x *Access) Allows(o acl.Operation, t acl.ResourceType, name string) bool {
	return x.authorizer.Decide(x.im, x.caller, acl.Action{Operation: o, Type: t, Name: name}).Allowed
}

// Operations returns the operations that the caller may perform on a resource. Bit n is set for the operation with the
// number n (KIP-430).
func (x *Access) Operations(t acl.ResourceType, name string) (bits int32) {
	for _, o := range t.Operations() {
		if x.Allows(o, t, name) {
			bits |= 1 << o
		}
	}
	return bits
}

// decide decides an action that the row requires. It returns the action that decided, which can be [Rights.OrCluster].
func (x *Access) decide(action acl.Action) (acl.Action, acl.Decision) {
	if action.Operation == 0 && x.authorizer != nil && !x.caller.IsNode() {
		return action, acl.Decision{} // the row has no right for this type
	}
	if x.OrCluster != 0 && action.Type != acl.TransactionalID {
		if d := x.authorizer.Decide(x.im, x.caller, acl.OnCluster(x.OrCluster)); d.Allowed {
			return acl.OnCluster(x.OrCluster), d
		}
	}
	return action, x.authorizer.Decide(x.im, x.caller, action)
}

// record passes a decision to the audit log and reports whether the action is allowed.
func (x *Access) record(action acl.Action, d acl.Decision) bool {
	if x.authorizer != nil && !x.caller.IsNode() {
		x.authorizer.audit.decided(x.caller, x.request, action, d, x.Administrative)
	}
	return d.Allowed
}

// ConfigResource returns the resource whose rights protect a configuration. All configurations other than those of topics
// and groups belong to the cluster.
func ConfigResource(kind metadatapb.ResourceType, name string) (acl.ResourceType, string) {
	switch kind {
	case metadatapb.ResourceType_RESOURCE_TYPE_TOPIC:
		return acl.Topic, name
	case metadatapb.ResourceType_RESOURCE_TYPE_GROUP:
		return acl.Group, name
	}
	return acl.Cluster, acl.ClusterName
}

// refusalCodes contains Kafka's error code for a missing right on each type of resource.
var refusalCodes = map[acl.ResourceType]controllerpb.ErrorCode{
	acl.Topic:           controllerpb.ErrorCode_ERROR_CODE_TOPIC_AUTHORIZATION_FAILED,
	acl.Group:           controllerpb.ErrorCode_ERROR_CODE_GROUP_AUTHORIZATION_FAILED,
	acl.Cluster:         controllerpb.ErrorCode_ERROR_CODE_CLUSTER_AUTHORIZATION_FAILED,
	acl.TransactionalID: controllerpb.ErrorCode_ERROR_CODE_TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
}

// refusal returns the error for a missing right. The message does not contain the name of the resource, because the
// caller may only have its id.
func (x *Access) refusal(o acl.Operation, t acl.ResourceType) error {
	resource := strings.ToLower(strings.ReplaceAll(t.String(), "_", " "))
	return controllerpb.Refuse(refusalCodes[t], "%s needs the right %v on the %s: an operator can grant it with `quorate acl add`",
		x.caller.Principal, o, resource)
}

func (x *Access) refuseRole(reason string) error {
	if x.authorizer != nil {
		x.authorizer.audit.Refused(x.caller, x.request, reason)
	}
	return controllerpb.Refuse(refusalCodes[acl.Cluster], "%s by %s: %s", x.request, x.caller.Principal, reason)
}
