// Package sasl authenticates Kafka clients with SCRAM-SHA-256, SCRAM-SHA-512, PLAIN and OAUTHBEARER.
//
// # Purpose
//
// The package contains the server side of the mechanisms. Package kafka transports their messages. SCRAM and PLAIN
// check passwords against the SCRAM credentials in the metadata image. OAUTHBEARER checks JSON Web Tokens against the
// key set of an identity provider.
//
// # Usage
//
//	a, err := sasl.Open(ctx, cfg, env, logger)
//	go a.Run(ctx)
//	exchange, ok := a.Begin(mechanism)
//	reply, session, failure := exchange.Step(ctx, image, message)    // until session or failure is set
//
// # Guarantees
//
// An unknown user and a wrong password fail in the same step, after the same kind of reply. A [Failure] contains no
// text from the client, except the name of an existing user. The principal of a [Session] is valid, and is never the
// anonymous user.
//
// # Goroutines
//
// The package starts none. An [Authenticator] and a [Session] may be used by several goroutines, an [Exchange] by one.
package sasl
