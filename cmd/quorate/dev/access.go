package dev

import (
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/quorate/quorate/cmd/quorate/inspect"
	"github.com/quorate/quorate/internal/chaos"
	"github.com/quorate/quorate/internal/cluster/runner"
	"github.com/quorate/quorate/internal/env"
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
	a.Network = a.ObserverTLS.Reloading(a.TLS.Reloading(e.Network))
	return a, login, err
}
