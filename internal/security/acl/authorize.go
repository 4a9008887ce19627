package acl

import (
	"net/netip"
	"slices"
)

// Policy holds the rules that come from a node's configuration and not from the metadata log.
type Policy struct {
	// SuperUsers contains the principals to which no entry applies (super.users).
	SuperUsers []string
	// AllowUnprotected allows all actions on a resource that no entry of any principal matches
	// (allow.everyone.if.no.acl.found).
	AllowUnprotected bool
}

// Reason is the kind of rule that decided.
type Reason int8

// The reasons of a decision.
const (
	NoEntry     Reason = iota // denied, because no entry allows the action
	ByEntry                   // allowed or denied by Decision.Entry
	SuperUser                 // allowed by Policy.SuperUsers
	Unprotected               // allowed by Policy.AllowUnprotected
)

// Decision is the result of an authorization. The zero Decision denies.
type Decision struct {
	Allowed bool
	Reason  Reason
	// Entry is nil unless the reason is [ByEntry]. The caller must not change it.
	Entry *Entry
}

// Rule returns the rule that decided, as a text for operators.
func (d Decision) Rule() string {
	switch d.Reason {
	case ByEntry:
		return d.Entry.String()
	case SuperUser:
		return "super user"
	case Unprotected:
		return "allow.everyone.if.no.acl.found"
	}
	return "no entry"
}

// Authorize decides whether a principal at an address may perform an action. If the address is invalid, deny entries
// for any address apply, and allow entries for an address do not.
func (s Set) Authorize(p Policy, principal string, address netip.Addr, a Action) Decision {
	if slices.Contains(p.SuperUsers, principal) {
		return Decision{Allowed: true, Reason: SuperUser}
	}
	x := s.index(a.Type)
	q := x.query(principal, address, a.Operation)
	d := q.decide(a.Name, Literal)
	if d.Reason == NoEntry && p.AllowUnprotected && !x.protects(a.Name) {
		return Decision{Allowed: true, Reason: Unprotected}
	}
	return d
}

// AuthorizeAny decides whether a principal may perform an operation on at least one resource of a type (KIP-679). That
// is the case if there is an allow entry whose whole pattern no deny entry covers. The resource need not exist.
func (s Set) AuthorizeAny(p Policy, principal string, address netip.Addr, o Operation, t ResourceType) Decision {
	// Only wildcard entries match the empty name, so it represents all resources without entries of their own.
	d := s.Authorize(p, principal, address, Action{o, t, ""})
	if d.Reason != NoEntry {
		return d
	}
	q := s.index(t).query(principal, address, o)
	for _, names := range q.names {
		for list := range names.values {
			for _, r := range *list {
				if r.Permission != Allow || !q.matches(r) {
					continue
				}
				if d = q.decide(r.Name, r.Pattern); d.Allowed {
					return d
				}
			}
		}
	}
	return d
}

// protects reports whether the pattern of any entry matches the name.
func (x index) protects(name string) bool {
	found := x.literals.get(name) != nil || x.literals.get(Wildcard) != nil
	x.prefixes.prefixes(name, func(*int) { found = true })
	return found
}

// query is the part of an authorization that does not depend on the resource name.
type query struct {
	names     [2]*radix[rules] // the entries of the principal and of AllUsers, by resource name
	address   netip.Addr
	operation Operation
}

func (x index) query(principal string, address netip.Addr, o Operation) query {
	return query{[2]*radix[rules]{x.principals.get(principal), x.principals.get(AllUsers)}, address.Unmap().WithZone(""), o}
}

// decide evaluates the entries that cover a whole pattern: one name, or all names with a prefix.
func (q *query) decide(name string, pattern PatternType) Decision {
	var d Decision
	visit := func(list *rules) {
		for _, r := range *list {
			if pattern == Prefixed && r.Pattern == Literal && r.Name != Wildcard {
				continue // one name does not cover a prefix
			}
			overrides := d.Reason == NoEntry || d.Allowed && r.Permission == Deny
			if overrides && q.matches(r) && r.covers(name) {
				d = Decision{Allowed: r.Permission == Allow, Reason: ByEntry, Entry: &r.Entry}
			}
		}
	}
	for _, names := range q.names {
		names.prefixes(name, visit)
		if list := names.get(Wildcard); list != nil {
			visit(list)
		}
	}
	return d
}

// matches reports whether an entry applies to the operation and the address of the query.
func (q *query) matches(r *rule) bool {
	implied := r.Permission == Allow && r.Operation.implies(q.operation)
	switch {
	case r.Operation != q.operation && r.Operation != All && !implied:
		return false
	case r.Host == Wildcard:
		return true
	case !q.address.IsValid():
		return r.Permission == Deny && r.hosts.IsValid()
	}
	return r.hosts.Contains(q.address)
}
