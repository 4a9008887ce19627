package dev

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/quorate/quorate/cmd/quorate/inspect"
	"github.com/quorate/quorate/cmd/quorate/node"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/client"
	"github.com/quorate/quorate/internal/security"
	"github.com/quorate/quorate/internal/security/certs"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// Kafka clients of a secure cluster use this security protocol and SASL mechanism.
const (
	secureProtocol  = "SASL_SSL"
	secureMechanism = image.ScramSHA512
)

// loopbackHosts are the hosts in the certificate of every node.
var loopbackHosts = []string{"localhost", host, "::1"}

// securityProperties returns the keys and values that a node of a secure cluster has in addition.
func securityProperties(n Node) [][2]string {
	ca := Authority(filepath.Dir(filepath.Dir(n.Config)))
	return [][2]string{
		{"ssl.keystore.location", escape(ca.Keystore(certs.Request{Node: n.identity()}))},
		{"ssl.truststore.location", escape(ca.Trust())},
		{"ssl.crl.location", escape(ca.Revoked())},
		{"ssl.principal.mapping.rules", "RULE:CN=([^,]+)/$1/,DEFAULT"}, // a user's certificate and password give the same principal
		{"super.users", security.UserPrefix + Admin},
		{"listener.security.protocol.map", node.KafkaListener + ":" + secureProtocol},
		{"sasl.enabled.mechanisms", secureMechanism.String()},
		{"http.security.protocol", "SSL"},
		{"http.authentication", "true"},
	}
}

func (n Node) identity() security.Node {
	return security.Node{ID: int32(n.ID), Controller: n.isController(), Broker: n.isBroker()}
}

// prepareSecurity creates the CA at the first start, and new certificates at each start. It writes the files for clients,
// and sets s.logins and s.tls.
func (s *supervisor) prepareSecurity() (err error) {
	ca, now, hosts := Authority(s.dir), s.env.Now(), loopbackHosts
	if _, advertised, ok, _ := s.options.external(); ok && !slices.Contains(hosts, advertised.host) {
		hosts = append(slices.Clone(hosts), advertised.host)
	}
	// With the constraints, a browser that trusts this CA accepts it for no other site.
	request := certs.AuthorityRequest{Name: "quorate dev " + s.cluster.ClusterID, Now: now, LoopbackOnly: len(hosts) == len(loopbackHosts)}
	if _, err := ca.Init(s.env.FS, request); err != nil {
		return node.DirectoryErrorf("cannot create the CA: %v", err)
	}
	var requests []certs.Request
	for _, n := range s.cluster.Nodes {
		requests = append(requests, certs.Request{Node: n.identity(), ClusterID: s.cluster.ClusterID, Hosts: hosts, Now: now})
	}
	if s.options.Faults {
		requests = append(requests, certs.Request{Node: observerNode, ClusterID: s.cluster.ClusterID, Now: now})
	}
	s.logins = map[string]inspect.Login{}
	for _, user := range []string{Admin, Alice} {
		requests = append(requests, certs.Request{Name: user, Now: now})
		if s.logins[user], err = s.writeClientFiles(user); err != nil {
			return err
		}
	}
	for _, r := range requests {
		if _, err := ca.Issue(s.env.FS, r); err != nil {
			return node.DirectoryErrorf("cannot create %s: %v; remove %s to get a new CA", ca.Keystore(r), err, ca)
		}
	}
	s.tls, err = CredentialsOf(s.dir, Admin).TLS(s.env)
	return err
}

// createUsers sets the passwords of the users to those in their files, and waits until every node has them.
func (s *supervisor) createUsers(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, readyWait)
	defer cancel()
	request := &controllerpb.AlterUserScramCredentialsRequest{RequestId: node.RandomUUID().String()}
	for _, login := range s.logins {
		password, err := client.SaltPassword(secureMechanism, login.Password, image.ScramIterationsMin)
		if err != nil {
			return err
		}
		request.Users = append(request.Users, &controllerpb.UserChange{User: login.User, Passwords: []*controllerpb.ScramPassword{password}})
	}
	response, err := controllerpb.NewOperatorApiClient(s.client).AlterUserScramCredentials(ctx, request)
	if err != nil {
		return err
	}
	for _, result := range response.GetResults() {
		if e := result.GetError(); e.GetCode() != controllerpb.ErrorCode_ERROR_CODE_UNSPECIFIED {
			return fmt.Errorf("cannot create a user: %s", e.GetMessage())
		}
	}
	for _, n := range s.cluster.Nodes {
		conn, err := s.client.Conn(n.Addresses.GRPC)
		if err == nil {
			_, err = controllerpb.NewReaderApiClient(conn).WaitMetadata(ctx, &controllerpb.WaitMetadataRequest{MetadataOffset: response.GetMetadataOffset()})
		}
		if err != nil {
			return fmt.Errorf("wait until %s %d has the users: %w", n.role(), n.ID, err)
		}
	}
	return nil
}
