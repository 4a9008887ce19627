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
//	authorizer := security.NewAuthorizer(acl.Policy{SuperUsers: []string{"User:admin"}}, audit)
//	access := authorizer.Access(im, caller, "Fetch")
//	if err := access.Admit(); err != nil { … } // refuse the whole request
//	if err := access.Check(acl.Topic, "orders"); err != nil { … } // refuse this topic
//
// # Guarantees
//
// A request without a row in the table is refused. Without a metadata image, only super users are allowed. A flood of
// refused requests causes a bounded number of audit lines per minute, and the counts of these lines add up to the
// number of refusals.
//
// # Goroutines
//
// A timer writes the repeated events of the audit log. All methods may be called from any goroutine.
package security
