package main

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/spf13/pflag"

	"github.com/quorate/quorate/cmd/quorate/dev"
	"github.com/quorate/quorate/cmd/quorate/inspect"
	"github.com/quorate/quorate/internal/security/certs"
	"github.com/quorate/quorate/quorum/client"
)

// registerCredentials adds the global flags for a secure cluster. No flag takes a secret, because all users of a machine
// can read command lines.
func (a *app) registerCredentials(f *pflag.FlagSet) {
	c := &a.credentialFlags
	f.StringVar(&c.CA, "tls-ca", "", "PEM file with the CAs of the cluster; turns on TLS (or "+dev.CAVariable+")")
	f.StringVar(&c.Certificate, "tls-cert", "", "PEM file with your certificate (or "+dev.CertificateVariable+")")
	f.StringVar(&c.Key, "tls-key", "", "PEM file with its private key, if --tls-cert does not contain it (or "+dev.KeyVariable+")")
	f.StringVar(&c.User, "kafka-user", "", "SASL user for the commands group and transaction (or "+dev.UserVariable+")")
	f.StringVar(&c.PasswordFile, "kafka-password-file", "", "file with the password of --kafka-user (or "+dev.PasswordFileVariable+")")
}

// credentials returns the credentials in the flags. Their defaults come from the cluster in --cluster, and without this
// flag from the environment. A certificate and its key, like a user and the password, always come from the same source.
func (a *app) credentials() dev.Credentials {
	defaults := dev.Credentials{
		CA: a.variable(dev.CAVariable), Certificate: a.variable(dev.CertificateVariable), Key: a.variable(dev.KeyVariable),
		User: a.variable(dev.UserVariable), PasswordFile: a.variable(dev.PasswordFileVariable),
	}
	if a.clusterDir != "" {
		defaults = dev.Credentials{}
		if cluster, err := dev.ReadCluster(a.env.FS, a.clusterDir); err == nil && cluster.Secure { // addresses reports the error
			defaults = dev.CredentialsOf(a.clusterDir, dev.Admin)
		}
	}
	c := a.credentialFlags
	c.CA = cmp.Or(c.CA, defaults.CA)
	if c.Certificate == "" && c.Key == "" {
		c.Certificate, c.Key = defaults.Certificate, defaults.Key
	}
	if c.User == "" && c.PasswordFile == "" {
		c.User, c.PasswordFile = defaults.User, defaults.PasswordFile
	}
	return c
}

// tlsFiles returns the files with the certificates of the command, or the zero value if it uses no TLS.
func (a *app) tlsFiles() (client.Files, error) {
	c := a.credentials()
	if c.CA == "" && c.Certificate+c.Key != "" {
		return client.Files{}, usage(errors.New("a certificate is given, but no CA to verify the nodes; add --tls-ca"))
	}
	if c.CA != "" && c.Certificate == "" {
		return client.Files{}, usage(errors.New("a CA is given, but the nodes also require your certificate; add --tls-cert"))
	}
	return client.Files{CA: c.CA, Certificate: c.Certificate, Key: c.Key}, nil
}

// tls returns the certificates of the command, or nil if it uses no TLS.
func (a *app) tls() (*certs.Store, error) {
	if _, err := a.tlsFiles(); err != nil {
		return nil, err
	}
	store, err := a.credentials().TLS(a.env)
	return store, tlsUsage(err)
}

// tlsUsage returns the failure for an invalid file with certificates, or nil for nil.
func tlsUsage(err error) error {
	if err == nil {
		return nil
	}
	return usage(fmt.Errorf("--tls-ca, --tls-cert or --tls-key: %w", err))
}

// login returns the user and the password for SASL, or the zero value.
func (a *app) login() (inspect.Login, error) {
	c := a.credentials()
	if (c.User == "") != (c.PasswordFile == "") {
		return inspect.Login{}, usage(errors.New("--kafka-user and --kafka-password-file must be used together"))
	}
	login, err := c.Login(a.env.FS)
	if err != nil {
		return login, usage(fmt.Errorf("--kafka-password-file: %w", err))
	}
	return login, nil
}
