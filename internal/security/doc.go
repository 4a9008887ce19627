// Package security decides what the caller of a request may do, and writes the audit log.
//
// # Purpose
//
// A node has three kinds of entry points: Kafka requests, gRPC methods and HTTP paths. All of them describe their peer
// as a [Caller], look up the request in one table of rights ([RightsOf]), and use the node's one [Authorizer]. The
// subpackages match access control lists (acl), manage certificates (certs) and keep secrets out of output (secret).
//
// # Usage
//
//	audit := security.NewAudit(logger, clock.Now, false)
//	authorizer := security.NewAuthorizer([]string{"User:admin"}, false, audit)
//	read := acl.Action{Operation: acl.Read, Type: acl.Topic, Name: "orders"}
//	if !authorizer.Authorize(im, caller, "Fetch", read) {
//		// Refuse the request. The audit log already has the refusal.
//	}
//
// # Guarantees
//
// A request without a row in the table is refused. Without a metadata image, only super users are allowed. A flood of
// refused requests causes a bounded number of audit lines per minute, and the counts of these lines add up to the
// number of refusals.
//
// # Goroutines
//
// The package starts none. All methods may be called from any goroutine.
package security
