package node

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/loglimit"
	"github.com/quorate/quorate/internal/security"
	"github.com/quorate/quorate/internal/security/acl"
)

// policy returns the rules of authorization in the configuration. The node enforces ACLs if there are super users.
func (c *Config) policy() acl.Policy {
	p := acl.Policy{AllowUnprotected: c.Values().Bool("allow.everyone.if.no.acl.found")}
	for principal := range strings.SplitSeq(c.Values().Text("super.users"), ";") {
		if principal = strings.TrimSpace(principal); principal != "" {
			p.SuperUsers = append(p.SuperUsers, principal)
		}
	}
	return p
}

// checkAuthorization returns an error if super.users is invalid, or if it is missing although other settings need it.
func (c *Config) checkAuthorization() error {
	superUsers := c.policy().SuperUsers
	for _, principal := range superUsers {
		err := security.CheckPrincipal(principal)
		if strings.Contains(strings.ReplaceAll(principal, " ", ""), ","+security.UserPrefix) {
			err = errors.New("separate principals with a semicolon")
		}
		if err != nil {
			return fmt.Errorf("super.users contains %q: %w", principal, err)
		}
	}
	if reason := c.needsAuthorization(); reason != "" && len(superUsers) == 0 {
		return fmt.Errorf("%s, but super.users is not set, so no ACLs would be enforced; name the operators, for example super.users=User:admin", reason)
	}
	return nil
}

// needsAuthorization returns why the operator expects that ACLs are enforced, or "".
func (c *Config) needsAuthorization() string {
	for _, key := range []string{"authorizer.class.name", "audit.log"} {
		if c.Values().Text(key) != "" {
			return key + " is set"
		}
	}
	for _, l := range c.clientListeners() {
		if c.identifiesClients(l.Name) {
			return "listener " + l.Name + " authenticates its clients"
		}
	}
	if c.controllerUsesSASL() {
		return "the GRPC listener uses SASL"
	}
	if c.Values().Bool("http.authentication") {
		return "http.authentication is true"
	}
	if c.nodesHaveTLS() {
		return "the GRPC listener accepts the certificates of users"
	}
	return ""
}

// openAuthorization sets o.authorizer and o.audit. Both stay nil on a node without super.users. The
// caller must call closeAudit when the node has stopped.
func (o *RunOptions) openAuthorization() (closeAudit func() error, err error) {
	policy, path := o.Config.policy(), o.Config.Values().Text("audit.log")
	logger, closeFile := o.Logger, func() error { return nil }
	if path != "" {
		file, err := o.Env.FS.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
		if err != nil {
			return nil, fmt.Errorf("open the audit log: %w; correct audit.log", err)
		}
		w := auditFile{file, loglimit.New(o.Logger, o.Env.Now, time.Minute)}
		logger, closeFile = slog.New(slog.NewJSONHandler(w, nil)).With("node", int(o.Config.NodeID)), file.Close
	}
	if len(policy.SuperUsers) > 0 {
		o.audit = security.NewAudit(logger, o.Env.Now, o.Config.Values().Bool("audit.allowed"))
		o.authorizer = security.NewAuthorizer(policy, o.audit)
	}
	return func() error { o.audit.Flush(); return closeFile() }, nil
}

// auditFile writes to the file of the audit log, and reports failed writes in the node's log.
type auditFile struct {
	file     io.Writer
	warnings *loglimit.Logger
}

func (f auditFile) Write(line []byte) (int, error) {
	n, err := f.file.Write(line)
	if err != nil {
		f.warnings.Warn("write", "a line of the audit log is lost", "error", err)
	}
	return n, err
}
