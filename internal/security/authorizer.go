package security

import (
	"slices"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/security/acl"
)

// Authorizer decides the rights of users from the ACLs in a metadata image. A node has one for all its listeners. The
// nil Authorizer enforces no ACLs.
type Authorizer struct {
	policy acl.Policy
	audit  *Audit
}

// NewAuthorizer returns an Authorizer that writes its refusals to audit, which may be nil.
func NewAuthorizer(policy acl.Policy, audit *Audit) *Authorizer {
	return &Authorizer{policy: policy, audit: audit}
}

// IsSuperUser reports whether super.users contains the principal.
func (a *Authorizer) IsSuperUser(principal string) bool {
	return a != nil && slices.Contains(a.policy.SuperUsers, principal)
}

// Decide returns whether the caller may perform an action, and the rule that decided. It writes no audit line. ACLs do
// not apply to nodes, whose roles [Access.Admit] checks. im may be nil.
func (a *Authorizer) Decide(im *image.Image, c Caller, action acl.Action) acl.Decision {
	if a == nil || c.IsNode() {
		return acl.Decision{Allowed: true, Reason: acl.SuperUser}
	}
	entries, policy := a.rules(im)
	return entries.Authorize(policy, c.Principal, c.Address, action)
}

// rules returns the entries and the policy that apply. A node that has no metadata yet allows only super users, because
// every resource would appear to be unprotected.
func (a *Authorizer) rules(im *image.Image) (acl.Set, acl.Policy) {
	if im == nil || im.Offset() == image.NoOffset {
		return acl.Set{}, acl.Policy{SuperUsers: a.policy.SuperUsers}
	}
	return im.ACLs(), a.policy
}

// Access returns the rights of a caller for one request. request is a key of the table of rights. im may be nil.
func (a *Authorizer) Access(im *image.Image, c Caller, request string) *Access {
	return &Access{Rights: table[request], authorizer: a, im: im, caller: c, request: request}
}

// Admit calls [Access.Admit]. It is for listeners that do not check single items of the request.
func (a *Authorizer) Admit(im *image.Image, c Caller, request string) error {
	return a.Access(im, c, request).Admit()
}
