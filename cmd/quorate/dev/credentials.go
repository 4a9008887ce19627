package dev

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/quorate/quorate/cmd/quorate/inspect"
	"github.com/quorate/quorate/internal/cluster"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/security/certs"
	"github.com/quorate/quorate/internal/security/secret"
)

// The users of a secure cluster. Admin is a super user. Alice has no rights until ACLs grant them.
const (
	Admin = cluster.Admin
	Alice = "alice"
)

// The environment variables from which commands read the fields of [Credentials].
const (
	CAVariable           = "QUORATE_TLS_CA"
	CertificateVariable  = "QUORATE_TLS_CERT"
	KeyVariable          = "QUORATE_TLS_KEY"
	UserVariable         = "QUORATE_KAFKA_USER"
	PasswordFileVariable = "QUORATE_KAFKA_PASSWORD_FILE"
)

// Credentials names the files with which a command authenticates. The zero value is for a cluster without security.
type Credentials struct {
	// CA, Certificate and Key are PEM files. Key is empty if Certificate contains the key.
	CA, Certificate, Key string
	// User and PasswordFile are for listeners with SASL.
	User, PasswordFile string
}

// CredentialsOf returns the credentials of a user of the secure cluster in dir.
func CredentialsOf(dir, user string) Credentials {
	ca := Authority(dir)
	return Credentials{
		CA: ca.Trust(), Certificate: ca.Keystore(certs.Request{Name: user}),
		User: user, PasswordFile: filepath.Join(userDir(dir, user), passwordFile),
	}
}

// Authority returns the directory with the CA and the certificates of the secure cluster in dir.
func Authority(dir string) certs.Directory { return certs.Directory(filepath.Join(dir, "tls")) }

// TLS reads the certificates. It returns nil if there is no CA.
func (c Credentials) TLS(e *env.Env) (*certs.Store, error) {
	if c.CA == "" {
		return nil, nil
	}
	return certs.Open(certs.Config{Env: e, Files: certs.Files{Trust: c.CA, Chain: c.Certificate, Key: cmp.Or(c.Key, c.Certificate)}})
}

// Login reads the password, without the end of its line. It returns the zero value if there is no user.
func (c Credentials) Login(files env.FS) (inspect.Login, error) {
	if c.User == "" {
		return inspect.Login{}, nil
	}
	data, err := env.ReadFile(files, c.PasswordFile)
	if failed, ok := errors.AsType[*fs.PathError](err); ok { // the operator may have given the password instead of its file
		err = fmt.Errorf("cannot read the password file of %s: %w", c.User, failed.Err)
	}
	return inspect.Login{User: c.User, Password: secret.New(bytes.TrimRight(data, "\r\n"))}, err
}
