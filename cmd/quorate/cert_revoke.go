package main

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/internal/security/certs"
)

func (a *app) certRevokeCommand() *cobra.Command {
	var ca string
	c := &cobra.Command{
		Use:   "revoke --ca DIR FILE",
		Short: "Add a certificate to the revocation list of its CA",
		Long: "Add the first certificate in a PEM file to DIR/crl.pem. Then copy this list to ssl.crl.location of every node. A node reads\n" +
			"it within 10 seconds, and closes the connections that use the certificate.",
		Example: "  quorate cert revoke --ca ./ca ca/user-operator.pem",
		Args:    cobra.ExactArgs(1),
	}
	c.Flags().StringVar(&ca, "ca", "", "directory of the CA")
	c.RunE = runRequest(a, func(_ *cobra.Command, args []string) (string, error) {
		if ca == "" {
			return "", errors.New("--ca is required")
		}
		return args[0], nil
	}, func(_ context.Context, path string) error {
		return certFailure(a.certRevoke(certs.Directory(ca), path))
	})
	return c
}

func (a *app) certRevoke(ca certs.Directory, path string) error {
	chain, err := a.readCertificates(path)
	if err != nil {
		return err
	}
	if err := ca.Revoke(a.env.FS, chain[0], a.env.Now()); err != nil {
		return err
	}
	if a.json() {
		a.print(object{{"serial", serialOf(chain[0])}, {"revocationList", ca.Revoked()}})
	} else {
		a.printf("revoked serial %s; copy %s to ssl.crl.location of every node", serialOf(chain[0]), ca.Revoked())
	}
	return nil
}
