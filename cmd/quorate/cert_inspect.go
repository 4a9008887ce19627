package main

import (
	"cmp"
	"context"
	"crypto/x509"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/security/certs"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

func (a *app) certInspectCommand() *cobra.Command {
	var ca, clusterID string
	c := &cobra.Command{
		Use:   "inspect FILE",
		Short: "Show the identity in a certificate, and why nodes would refuse it",
		Long: "Show the node or the user that the first certificate in a PEM file identifies. Exit code 1 means that nodes would refuse\n" +
			"it. The command assumes the defaults of ssl.principal.mapping.rules, controller.certificate.name and broker.certificate.name.",
		Example: "  quorate cert inspect ca/node-1.pem --ca ./ca --cluster-id kEvmTNkLQ0uWqJ3bE5p2xA",
		Args:    cobra.ExactArgs(1),
	}
	c.Flags().StringVar(&ca, "ca", "", "check the signature: the directory of a CA, or a PEM file with trusted CAs")
	c.Flags().StringVar(&clusterID, "cluster-id", "", "check that a node belongs to this cluster")
	c.RunE = a.runE(func(_ context.Context, _ *cobra.Command, args []string) error {
		return a.certInspect(args[0], ca, clusterID)
	})
	return c
}

func (a *app) certInspect(path, ca, clusterID string) error {
	chain, err := a.readCertificates(path)
	if err != nil {
		return certFailure(err)
	}
	c := chain[0]
	trust, signature := certs.Files{Trust: ca}, ""
	if ca == "" { // trust the certificate itself, so that all other checks still apply
		trust.Trust, signature = path, " (not verified; use --ca)"
	} else if info, err := a.env.FS.Stat(ca); err == nil && info.IsDir() {
		trust = certs.Files{Trust: certs.Directory(ca).Trust(), Revoked: certs.Directory(ca).Revoked()}
	}
	identity, usages, problem := identityOf(c, clusterID)
	for _, usage := range usages {
		problem = cmp.Or(problem, certs.Verify(a.env.FS, trust, chain, usage, a.env.Now()))
	}
	if !a.json() {
		a.printDetails([][2]string{
			{"Identity", cmp.Or(identity, noValue)}, {"Names", cmp.Or(strings.Join(certs.AlternativeNames(c), ", "), noValue)},
			{"Issuer", fmt.Sprintf("%q%s", c.Issuer, signature)}, {"Serial", serialOf(c)},
			{"Valid", a.timeText(c.NotBefore.UnixMilli()) + " to " + a.timeText(c.NotAfter.UnixMilli())},
		})
	}
	var failed *failure
	if problem != nil {
		failed = local(controllerpb.ErrorCode_ERROR_CODE_INVALID_CONFIG, fmt.Errorf("nodes would refuse %s: %w", path, problem))
		a.printError(failed)
	}
	return a.finishRead(certJSON(path, identity, c), failed)
}

// readCertificates returns the certificates in a PEM file, at least one.
func (a *app) readCertificates(path string) ([]*x509.Certificate, error) {
	data, err := env.ReadFile(a.env.FS, path)
	if err != nil {
		return nil, err
	}
	chain, err := certs.ParseCertificates(data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return chain, nil
}

// identityOf returns the owner of a certificate as text, and the usages that such an owner needs. clusterID may be empty.
func identityOf(c *x509.Certificate, clusterID string) (identity string, usages []x509.ExtKeyUsage, err error) {
	server, client := []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}, []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}
	n, err := certs.Names{ClusterID: clusterID}.NodeOf(c)
	switch {
	case err != nil:
		return "", nil, err
	case n.Controller || n.Broker:
		return certs.Describe(n), slices.Concat(server, client), nil
	case c.IsCA:
		return "a certificate authority", []x509.ExtKeyUsage{x509.ExtKeyUsageAny}, nil
	case slices.Equal(c.ExtKeyUsage, server):
		return "a server for Kafka clients or browsers", server, nil
	}
	identity, err = certs.Rules(nil).Principal(c)
	return identity, client, err
}

func serialOf(c *x509.Certificate) string { return fmt.Sprintf("%X", c.SerialNumber) }

func certJSON(path, identity string, c *x509.Certificate) object {
	return object{
		{"file", path}, {"identity", identity}, {"names", certs.AlternativeNames(c)}, {"issuer", c.Issuer.String()}, {"serial", serialOf(c)},
		{"notBeforeMs", c.NotBefore.UnixMilli()}, {"notAfterMs", c.NotAfter.UnixMilli()},
	}
}
