package dev

import (
	"context"
	"net"

	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/quorate/quorate/cmd/quorate/inspect"
	"github.com/quorate/quorate/internal/chaos"
	"github.com/quorate/quorate/internal/cluster/runner"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/security/certs"
)

// access returns how the clients of package chaos reach the cluster. In a secure cluster they are the user [Admin], whose
// login is returned too.
func (p endpoint) access(e *env.Env) (a chaos.Access, login inspect.Login, err error) {
	a = chaos.Access{ClusterID: p.ClusterID, Kafka: p.Kafka, Controllers: p.Controllers, Network: e.Network}
	if p.SecureDir == "" {
		return a, login, nil
	}
	admin := CredentialsOf(p.SecureDir, Admin)
	if login, err = admin.Login(e.FS); err != nil {
		return a, login, err
	}
	a.SASL = scram.Auth{User: login.User, Pass: string(login.Password.Reveal())}.AsSha512Mechanism()
	if a.TLS, err = admin.TLS(e); err != nil {
		return a, login, err
	}
	a.ObserverTLS, err = Credentials{CA: admin.CA, Certificate: Authority(p.SecureDir).Keystore(runner.Observer)}.TLS(e)
	a.Network = reloading{reloading{e.Network, a.TLS}, a.ObserverTLS}
	return a, login, err
}

// reloading is a network that reads the files of a store again before each connection. So its clients continue to work
// when certificates or CAs are replaced.
type reloading struct {
	env.Network
	store *certs.Store // nil without TLS
}

func (r reloading) Dial(ctx context.Context, address string) (net.Conn, error) {
	if r.store != nil {
		_ = r.store.Reload() // after an error, the previous content stays in use
	}
	return r.Network.Dial(ctx, address)
}
