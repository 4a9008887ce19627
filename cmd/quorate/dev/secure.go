package dev

import (
	"context"
	"slices"

	"github.com/quorate/quorate/cmd/quorate/inspect"
	"github.com/quorate/quorate/cmd/quorate/node"
	"github.com/quorate/quorate/internal/cluster"
	"github.com/quorate/quorate/internal/cluster/runner"
	"github.com/quorate/quorate/internal/security/certs"
	"github.com/quorate/quorate/internal/security/secret"
)

// Kafka clients of a secure cluster use this security protocol and SASL mechanism.
const (
	secureProtocol  = cluster.SecureProtocol
	secureMechanism = cluster.SecureMechanism
)

// loopbackHosts are the hosts in the certificate of every node.
var loopbackHosts = []string{"localhost", host, "::1"}

// prepareSecurity creates the CA at the first start, and new certificates at each start. It writes the files for clients,
// and sets s.logins and s.tls.
func (s *supervisor) prepareSecurity() (err error) {
	hosts := loopbackHosts
	if _, advertised, ok, _ := s.options.external(); ok && !slices.Contains(hosts, advertised.host) {
		hosts = append(slices.Clone(hosts), advertised.host)
	}
	// With the constraints, a browser that trusts this CA accepts it for no other site.
	ca := certs.AuthorityRequest{Name: "quorate dev " + s.cluster.ClusterID, Now: s.env.Now(), LoopbackOnly: len(hosts) == len(loopbackHosts)}
	requests := []certs.Request{{Name: Admin}, {Name: Alice}}
	if s.options.Faults {
		requests = append(requests, runner.Observer)
	}
	p := s.cluster.plan()
	p.TLS = Authority(s.dir)
	if err := runner.Certify(s.env.FS, p, ca, hosts, requests...); err != nil {
		return node.DirectoryErrorf("%v", err)
	}
	s.logins = map[string]inspect.Login{}
	for _, user := range []string{Admin, Alice} {
		if s.logins[user], err = s.writeClientFiles(user); err != nil {
			return err
		}
	}
	s.tls, err = CredentialsOf(s.dir, Admin).TLS(s.env)
	return err
}

// createUsers sets the passwords of the users to those in their files, and waits until every node has them.
func (s *supervisor) createUsers(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, readyWait)
	defer cancel()
	passwords := map[string]secret.Secret{}
	for user, login := range s.logins {
		passwords[user] = login.Password
	}
	return runner.CreateUsers(ctx, s.client, passwords, s.cluster.plan().Nodes)
}
