package security

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/panics"
	"github.com/quorate/quorate/internal/security"
	"github.com/quorate/quorate/internal/security/certs"
	"github.com/quorate/quorate/internal/security/secret"
	"github.com/quorate/quorate/internal/settings"
)

type (
	// TLS holds a certificate and the trusted CAs. See [OpenTLS].
	TLS = certs.Store
	// Node is the id and the roles of a node.
	Node = security.Node
	// Caller is the sender of a request.
	Caller = security.Caller
	// Authorizer decides the rights of users. See [NewAuthorizer].
	Authorizer = security.Authorizer
	// Access decides the rights of one request, and Rights is what the request needs.
	Access = security.Access
	Rights = security.Rights
	// Audit records refused and administrative requests. See [NewAudit].
	Audit = security.Audit
	// Secret is a password or a key that cannot be printed. See [NewSecret].
	Secret = secret.Secret
	// Catcher keeps a panic in one request from ending the process. See [NewCatcher].
	Catcher = panics.Catcher
	// Lookup returns the value of a setting. ok is false if it is not set.
	Lookup = settings.Lookup
)

// TLSConfig describes the certificate of a node. `quorate cert create` writes the files.
type TLSConfig struct {
	// Keystore is a PEM file with the key and the certificate, and Truststore one with the CAs of the peers.
	Keystore, Truststore string
	// Revoked is a PEM file with certificate revocation lists. It may be empty.
	Revoked string
	// The certificate must name Node as a member of the cluster ClusterID.
	ClusterID string
	Node      Node
	// Logger receives the results of reloads, and warnings before the certificate expires. Nil means [slog.Default].
	Logger *slog.Logger
}

// OpenTLS reads and checks the files for the GRPC and RAFT listeners of a node. Until ctx ends, it reloads files that
// have changed. Every peer needs a certificate.
func OpenTLS(ctx context.Context, c TLSConfig) (*TLS, error) {
	switch {
	case ctx == nil:
		return nil, errors.New("security: the context is nil; use context.Background()")
	case c.Keystore == "" || c.Truststore == "":
		return nil, errors.New("security: Keystore or Truststore is empty; set both to PEM files, for example from quorate cert create")
	case c.ClusterID == "" || !c.Node.Controller && !c.Node.Broker:
		return nil, errors.New("security: ClusterID is empty or Node has no role; set them to the values in the certificate")
	}
	store, err := certs.Open(certs.Config{
		Files: certs.Files{Key: c.Keystore, Chain: c.Keystore, Trust: c.Truststore, Revoked: c.Revoked},
		Names: certs.Names{ClusterID: c.ClusterID}, Node: c.Node, Listener: "GRPC", Protocols: []string{"h2"}, Logger: cmp.Or(c.Logger, slog.Default()),
	})
	if err != nil {
		return nil, err
	}
	go store.Run(ctx)
	return store, nil
}

// NewAuthorizer returns an authorizer that enforces the ACLs in the metadata. audit may be nil.
func NewAuthorizer(policy Policy, audit *Audit) (*Authorizer, error) {
	if len(policy.SuperUsers) == 0 {
		return nil, errors.New("security: Policy.SuperUsers is empty, so no user could create an ACL; name an operator, for example User:CN=admin")
	}
	for _, principal := range policy.SuperUsers {
		if err := security.CheckPrincipal(principal); err != nil {
			return nil, fmt.Errorf("security: Policy.SuperUsers contains %q: %w", principal, err)
		}
	}
	return security.NewAuthorizer(policy, audit), nil
}

// NewAudit returns an audit log that writes to logger, or to [slog.Default] if it is nil. With allowed, it also records
// permitted requests. Call its method Flush when the node has stopped.
func NewAudit(logger *slog.Logger, allowed bool) *Audit {
	return security.NewAudit(cmp.Or(logger, slog.Default()), env.OS("").Now, allowed)
}

// NewCatcher returns a Catcher that writes stacks to logger, or to [slog.Default] if it is nil.
func NewCatcher(logger *slog.Logger) *Catcher {
	return panics.NewCatcher(cmp.Or(logger, slog.Default()), env.OS("").Now)
}

// NewSecret returns a Secret with the bytes b.
func NewSecret(b []byte) Secret { return secret.New(b) }
