// Package security has the types and constructors for TLS, ACLs and the audit log in the configurations of this module.
//
// # Purpose
//
// quorum.Config, broker.Config and the metadata image use these types. Package quorate creates them from settings, so
// only programs that use the other packages directly need this one.
//
// # Usage
//
//	tls, err := security.OpenTLS(ctx, security.TLSConfig{Keystore: "node-1.pem", Truststore: "ca.pem", ClusterID: id,
//		Node: security.Node{ID: 1, Controller: true}})
//	audit := security.NewAudit(logger, false)
//	authorizer, err := security.NewAuthorizer(security.Policy{SuperUsers: []string{"User:CN=admin"}}, audit)
//	node, err := quorum.New(quorum.Config{…, TLS: tls, Authorizer: authorizer, Audit: audit})
//
// # Guarantees
//
// The types are aliases of internal ones, so a node checks its peers exactly as `quorate server` does.
//
// # Goroutines
//
// OpenTLS starts one goroutine, which reloads changed files until its context ends.
package security
