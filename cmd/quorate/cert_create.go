package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"regexp"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/security"
	"github.com/quorate/quorate/internal/security/certs"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

const (
	day = 24 * time.Hour
	// certDaysMax is the lifetime of a new CA. No certificate is valid longer than its CA.
	certDaysMax = 3650
)

var (
	// certUser matches the names that need no escaping in a subject or a file name. RFC 5280 limits their length.
	certUser = regexp.MustCompile(`^[\w.@-]{1,64}$`)
	certHost = regexp.MustCompile(`^[\w.-]{1,253}$`)
)

type certCreateFlags struct {
	ca, user, clusterID string
	node                int32
	roles, hosts        []string
	days                int
	replace             bool
}

func (a *app) certCreateCommand() *cobra.Command {
	f := &certCreateFlags{}
	c := &cobra.Command{
		Use:   "create --ca DIR (--node ID --role ROLE --cluster-id ID | --user NAME)",
		Short: "Create the certificate of a node or a user",
		Long: "Create a private key and a certificate in one file, DIR/node-ID.pem or DIR/user-NAME.pem. If DIR contains no certificate\n" +
			"authority (CA), the command creates one first. Each node needs its own file, DIR/ca.pem and DIR/crl.pem. Never copy\n" +
			"DIR/ca.key to a node: this key can create any identity. The command needs no running cluster.",
		Example: "  quorate cert create --ca ./ca --node 1 --role controller,broker --cluster-id kEvmTNkLQ0uWqJ3bE5p2xA --host n1.example.com\n" +
			"  quorate cert create --ca ./ca --user operator",
		Args: cobra.NoArgs,
	}
	fl := c.Flags()
	fl.StringVar(&f.ca, "ca", "", "directory of the CA")
	fl.Int32Var(&f.node, "node", noNode, "id of the node")
	fl.Lookup("node").DefValue = "0" // so that help shows no default
	fl.StringSliceVar(&f.roles, "role", nil, "roles of the node: controller, broker or controller,broker")
	fl.StringVar(&f.clusterID, "cluster-id", "", "id of the node's cluster")
	fl.StringSliceVar(&f.hosts, "host", nil, "host names and IP addresses at which Kafka clients and browsers reach the node")
	fl.StringVar(&f.user, "user", "", "name of the user, whose principal is User:CN=NAME")
	fl.IntVar(&f.days, "days", int(certs.DefaultLifetime/day), "days until the certificate expires")
	fl.BoolVar(&f.replace, "replace", false, "replace an existing file; its certificate stays valid unless you revoke it first")
	c.RunE = runRequest(a, f.request, func(_ context.Context, r certs.Request) error { return certFailure(a.certCreate(f, r)) })
	return c
}

func (f *certCreateFlags) request(*cobra.Command, []string) (certs.Request, error) {
	r := certs.Request{Name: f.user, ClusterID: f.clusterID, Hosts: f.hosts, Lifetime: time.Duration(f.days) * day}
	switch {
	case f.ca == "":
		return r, errors.New("--ca is required")
	case f.days < 1 || f.days > certDaysMax:
		return r, fmt.Errorf("--days is %d, outside 1 to %d", f.days, certDaysMax)
	case f.user != "" && (f.node != noNode || f.clusterID != "" || len(f.roles)+len(f.hosts) > 0):
		return r, errors.New("a certificate belongs to a user or to a node; use --user without --node, --role, --cluster-id and --host")
	case f.user != "" && !certUser.MatchString(f.user):
		return r, fmt.Errorf("--user is %q; use up to 64 letters, digits and the characters . _ @ -", f.user)
	case f.user != "":
		return r, nil
	case f.node < 0 || f.clusterID == "" || len(f.roles) == 0:
		return r, errors.New("use --node, --role and --cluster-id for a node, or --user for a user")
	}
	if _, err := image.ParseUUID(f.clusterID); err != nil {
		return r, fmt.Errorf("--cluster-id: %w", err)
	}
	for _, role := range f.roles {
		if role != "controller" && role != "broker" {
			return r, fmt.Errorf("--role %q is neither controller nor broker", role)
		}
	}
	for _, host := range f.hosts {
		if net.ParseIP(host) == nil && !certHost.MatchString(host) {
			return r, fmt.Errorf("--host is %q; use a host name or an IP address, without a port", host)
		}
	}
	r.Node = security.Node{ID: f.node, Controller: slices.Contains(f.roles, "controller"), Broker: slices.Contains(f.roles, "broker")}
	return r, nil
}

func (a *app) certCreate(f *certCreateFlags, r certs.Request) error {
	ca := certs.Directory(f.ca)
	path := ca.Keystore(r)
	if exists, _ := env.Exists(a.env.FS, path); exists && !f.replace {
		return fmt.Errorf("%s already exists; add --replace to renew it", path)
	}
	r.Now = a.env.Now()
	// The time distinguishes a CA from its successor.
	created, err := ca.Init(a.env.FS, certs.AuthorityRequest{Name: "Quorate CA " + r.Now.UTC().Format(time.DateTime), Now: r.Now})
	if err != nil {
		return err
	}
	if created && !a.json() {
		a.printf("created the CA %s; keep its key %s secret", ca.Trust(), ca.Key())
	}
	c, err := ca.Issue(a.env.FS, r)
	if err != nil {
		return err
	}
	if r.Node.Broker && len(r.Hosts) == 0 {
		a.warn("Kafka clients refuse this certificate, because it contains no host; if they use it, repeat the command with --host and --replace")
	}
	identity, _, err := identityOf(c, r.ClusterID)
	if a.json() {
		a.print(append(certJSON(path, identity, c), field{"createdCa", created}))
	} else {
		a.printf("created %s for %s, valid until %s", path, identity, a.timeText(c.NotAfter.UnixMilli()))
	}
	return err
}

// certFailure converts an error about the files of a CA or a certificate. It returns nil for nil.
func certFailure(err error) error {
	if err == nil {
		return nil
	}
	return local(controllerpb.ErrorCode_ERROR_CODE_INVALID_CONFIG, err)
}
