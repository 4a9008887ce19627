// Package acl decides whether access control lists allow an action, as Kafka's StandardAuthorizer does (KIP-801).
//
// # Purpose
//
// An [Entry] allows or denies one operation on a pattern of resources, for a principal and a host. A [Set] holds the
// entries of a cluster and an index over them. A [Filter] selects entries to describe or to delete.
//
// # Usage
//
//	set := acl.Set{}.With(entry)
//	d := set.Authorize(policy, "User:alice", address, acl.Action{Operation: acl.Read, Type: acl.Topic, Name: "orders"})
//	if !d.Allowed { … } // d.Rule() names the rule that decided
//
// # Guarantees
//
// A super user may do everything. For all other principals, one matching deny entry overrides all allow entries. A
// decision does not depend on the order in which the entries were added. [Set.Authorize] allocates no memory, and reads
// only the entries of the principal whose pattern matches the name.
//
// # Goroutines
//
// The package starts none. A Set never changes, so any number of goroutines may use it.
package acl
