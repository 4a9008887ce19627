package quoratetest_test

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/quorate/quorate/broker/metadata"
	"github.com/quorate/quorate/broker/replica"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/client"
	"github.com/quorate/quorate/internal/cluster"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/security/acl"
	"github.com/quorate/quorate/internal/security/certs"
	"github.com/quorate/quorate/internal/security/certs/certstest"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
	"github.com/quorate/quorate/test/quoratetest"
)

var adminCertificate = certs.Request{Name: "admin"}

// The ports of each node. The listener SSL is for Kafka clients with certificates.
const grpcPort, raftPort, sslPort = ":9192", ":9292", ":9492"

// underLoad returns the options of a cluster in which the nodes 1 to 3 have both roles, and node 4 is a broker.
func underLoad(more ...quoratetest.Option) []quoratetest.Option {
	return append(more, quoratetest.Combined(3), quoratetest.Brokers(1), quoratetest.Set("num.partitions", "4"),
		quoratetest.Set("transaction.state.log.num.partitions", "1"), quoratetest.Set("controlled.shutdown.max.wait.ms", "5000"))
}

// withSSLListener returns the settings that add the listeners SSL and SASL_SSL. KAFKA and HTTP have no TLS, so that the
// load and the checks do not depend on the certificates that a test replaces.
func withSSLListener(n cluster.Node) []string {
	return []string{
		"listeners=" + n.Addresses.String() + ",SSL://" + n.Name() + sslPort + ",SASL_SSL://" + n.Name() + ":9592",
		"listener.name.ssl.ssl.client.auth=required",
		"listener.security.protocol.map=KAFKA:PLAINTEXT,SSL:SSL,SASL_SSL:SASL_SSL", "http.security.protocol=PLAINTEXT", "http.authentication=false",
		"sasl.enabled.mechanisms=SCRAM-SHA-512", "insecure.listeners=KAFKA,HTTP", "super.users=User:admin;User:CN=admin;User:ANONYMOUS",
	}
}

// startSecure starts a secure cluster, and returns it with its CA.
func startSecure(t *testing.T) (servers, *certstest.CA) {
	c := newServers(t, underLoad(quoratetest.Secure(), quoratetest.SetEach(withSSLListener))...)
	c.Disconnect()
	p := c.Plan()
	return c, &certstest.CA{Authority: orPanic(p.TLS.Authority(env.OS("").FS)), ClusterID: p.ClusterID, Trust: p.TLS.Trust(), Revoked: p.TLS.Revoked()}
}

// broker4 returns the epoch of broker 4 and whether it is fenced.
func (c servers) broker4(admin *client.Client) (epoch int64, fenced bool) {
	r := orPanic(controllerpb.NewReaderApiClient(admin).ListBrokers(c.t.Context(), &controllerpb.ListBrokersRequest{})).GetBrokers()[3].GetRegistration()
	return r.GetBrokerEpoch(), r.GetFenced()
}

// load commits transactions that write to all brokers, which needs every kind of connection between brokers. It continues
// until stop is called. Any error, and any transaction that takes longer than limit, fails the test.
func (c servers) load(limit time.Duration) (stop func()) {
	producer := orPanic(kgo.NewClient(kgo.SeedBrokers(c.Bootstrap()[0], c.Bootstrap()[3]), kgo.TransactionalID("load"), kgo.AllowAutoTopicCreation(),
		kgo.DefaultProduceTopic("orders"), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()), kgo.MetadataMinAge(100*time.Millisecond),
		kgo.Dialer(c.Dialer())))
	commit := func(limit time.Duration) bool {
		ctx, cancel := context.WithTimeout(c.t.Context(), limit)
		defer cancel()
		err := producer.BeginTransaction()
		if err == nil {
			err = producer.ProduceSync(ctx, &kgo.Record{}, &kgo.Record{}, &kgo.Record{}, &kgo.Record{}).FirstErr()
		}
		if err == nil {
			err = producer.EndTransaction(ctx, kgo.TryCommit)
		}
		if err != nil {
			c.t.Errorf("transaction at %v: %v", time.Now(), err)
		}
		return err == nil
	}
	commit(time.Minute) // creates the topics
	ctx, cancel := context.WithCancel(c.t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		defer producer.Close()
		for commit(limit) && env.Sleep(ctx, 500*time.Millisecond) {
		}
	})
	return func() { cancel(); running.Wait() }
}

// isOpen reports whether the peer keeps a connection open for a moment.
func isOpen(conn net.Conn) bool {
	timer := time.AfterFunc(10*time.Millisecond, func() { conn.Close() })
	io.Copy(io.Discard, conn)
	return !timer.Stop()
}

func TestRunningClusterChangesToTLS(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var ca *certstest.CA
		var protocol string // the value of node.security.protocol; empty means no TLS settings at all
		c := newServers(t, underLoad(quoratetest.SetEach(func(n cluster.Node) []string {
			if protocol == "" {
				return nil
			}
			set := append(withSSLListener(n), "node.security.protocol="+protocol, "ssl.truststore.location="+ca.Trust, "ssl.crl.location="+ca.Revoked,
				"ssl.keystore.location="+ca.Files(t, certs.Request{Node: n.Identity(), Hosts: []string{n.Name()}}).Key)
			if protocol != "SSL" {
				set = append(set, "insecure.listeners=KAFKA,HTTP,GRPC,RAFT")
			}
			return set
		}))...)
		c.Disconnect()
		ca = certstest.New(t, c.Plan().ClusterID)
		defer c.load(5 * time.Second)() // less than a session, so no step may cost a broker its session
		_, err := c.dial(ca.Store(t, adminCertificate), "broker-1"+raftPort)
		wantText(t, err, "check whether the listener uses TLS")
		wantText(t, c.Logs(), "set ssl.keystore.location")
		for _, protocol = range []string{"PLAINTEXT", "PERMISSIVE", "SSL"} {
			for _, n := range c.Plan().Nodes {
				c.Stop(n.ID)
				c.Restart(n.ID)
				c.awaitReady(n.Name())
				time.Sleep(2 * time.Second)
			}
			if strings.Contains(c.Logs(), "result=refused") {
				t.Errorf("%s: a node has refused another one", protocol)
			}
			for _, address := range []string{"broker-1" + grpcPort, "broker-1" + raftPort, "broker-4" + grpcPort} {
				conn := orPanic(c.dial(nil, address))
				conn.Write([]byte("P"))
				if open := isOpen(conn); open != (protocol != "SSL") {
					t.Errorf("%s: %s accepts plain text: %v", protocol, address, open)
				}
			}
		}
		wantText(t, c.Logs(), "set node.security.protocol=SSL")
	})
}

func TestCertificatesAndCAAreReplacedUnderLoad(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, ca := startSecure(t)
		defer c.load(2 * time.Second)()
		next := certstest.New(t, ca.ClusterID)
		certstest.Write(t, ca.Trust, append(ca.CertificatePEM(), next.CertificatePEM()...))
		old := ca.Store(t, adminCertificate)
		observer := c.client(old)
		before := orPanic(observer.Active(t.Context()))
		observer.Close()
		time.Sleep(certs.ReloadInterval)

		var pairs []certs.Pair
		hosts := []string{"localhost", "127.0.0.1", "broker-1", "broker-2", "broker-3", "broker-4"} // a reload may remove no name
		keystore := func(i int) string { return c.Plan().TLS.Keystore(certs.Request{Node: c.Plan().Nodes[i].Identity()}) }
		for i, n := range c.Plan().Nodes {
			pairs = append(pairs, next.NewPair(t, certs.Request{Node: n.Identity(), Hosts: hosts}))
			certstest.Write(t, keystore(i), pairs[i].KeystorePEM())
			time.Sleep(time.Second)
		}
		time.Sleep(certs.ReloadInterval + 10*time.Second) // the nodes renew their connections one by one
		for _, port := range []string{grpcPort, raftPort, sslPort} {
			conn := orPanic(c.dial(old, "broker-3"+port))
			if !conn.(interface{ ConnectionState() tls.ConnectionState }).ConnectionState().PeerCertificates[0].Equal(pairs[2].Certificate) {
				t.Errorf("port %s has the old certificate", port)
			}
			conn.Close()
		}

		certstest.Write(t, ca.Trust, next.CertificatePEM())
		time.Sleep(certs.ReloadInterval)
		if strings.Contains(c.Logs(), "no longer trusted") {
			t.Error("connections between nodes still depended on the old CA")
		}
		wantText(t, c.client(old).Statuses(t.Context())[0].Err, "this client's certificate")
		if after := orPanic(c.client(next.Store(t, adminCertificate)).Active(t.Context())); after != before {
			t.Errorf("the active controller was %+v and is %+v", before, after)
		}
		if strings.Contains(c.Logs(), "ConnectionRefused") {
			t.Error("a closed connection has ended the session of a live broker")
		}

		certstest.Write(t, keystore(3), pairs[0].KeystorePEM())
		c.Reload(4)
		synctest.Wait()
		metrics := c.get("broker-4", "/metrics")
		wantText(t, metrics, `quorate_tls_reload_failures_total{listener="GRPC"} 1`)
		wantText(t, metrics, `quorate_tls_certificate_expiry_seconds{listener="SSL"} 7.77`)
	})
}

func TestRevocationClosesConnectionsOnEveryListener(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, ca := startSecure(t)
		for port, r := range map[string]certs.Request{grpcPort: adminCertificate, sslPort: adminCertificate, raftPort: certstest.Controller(9)} {
			stolen := ca.NewPair(t, r)
			revoked, other := orPanic(c.dial(ca.Client(t, stolen), "broker-1"+port)), orPanic(c.dial(ca.Store(t, r), "broker-1"+port))
			synctest.Wait()
			ca.SetRevoked(t, stolen.Certificate)
			c.Reload(1)
			if revoked, other := isOpen(revoked), isOpen(other); revoked || !other {
				t.Errorf("port %s: open are the revoked connection %v, the other one %v", port, revoked, other)
			}
		}
	})
}

// Only the end of a broker's process ends its session early. A node that takes over its address gets no requests.
func TestOtherNodesCannotActAsABroker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, ca := startSecure(t)
		admin, impostor := c.client(ca.Store(t, adminCertificate)), c.client(ca.Store(t, certstest.Broker(1)))
		epoch, _ := c.broker4(admin)
		_, err := controllerpb.NewBrokerApiClient(impostor).BrokerHeartbeat(t.Context(), &controllerpb.BrokerHeartbeatRequest{BrokerId: 4, BrokerEpoch: epoch, WantShutDown: true})
		wantText(t, err, "CLUSTER_AUTHORIZATION_FAILED")
		impostor.Close()
		c.Network().Sever("4", "*") // the controller checks the address, while all places for handshakes are taken
		for range 300 {
			orPanic(c.dial(nil, "broker-4"+grpcPort))
			synctest.Wait()
		}
		for range 30 {
			time.Sleep(100 * time.Millisecond)
			if _, fenced := c.broker4(admin); fenced {
				t.Fatal("a live broker is fenced")
			}
		}
		for target, want := range map[certs.Target]string{certs.Broker(4): "<nil>", certs.Broker(3): "not broker 3"} {
			_, err := controllerpb.NewReaderApiClient(orPanic(admin.ConnTo(target, "broker-4"+grpcPort))).NodeStatus(t.Context(), &controllerpb.NodeStatusRequest{})
			wantText(t, err, want)
		}
		for leader, want := range map[image.BrokerID]string{4: "<nil>", 3: "not broker 3"} {
			follower := orPanic(replica.GRPC(c.Access().Network, ca.Store(t, certstest.Broker(1))).Dial(leader, "broker-4"+grpcPort))
			_, err := controllerpb.NewReaderApiClient(follower).NodeStatus(t.Context(), &controllerpb.NodeStatusRequest{})
			wantText(t, err, want)
			follower.Close()
		}
		_, err = metadata.Via(admin)(t.Context(), "broker-4"+grpcPort, &controllerpb.FollowRequest{})
		wantText(t, err, "not a controller")
		c.Kill(4)
		time.Sleep(100 * time.Millisecond)
		if _, fenced := c.broker4(admin); !fenced {
			t.Error("a dead broker is not fenced early")
		}
	})
}

func TestRightsOfAUserOnGRPC(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, ca := startSecure(t)
		admin, eve := controllerpb.NewOperatorApiClient(c.client(ca.Store(t, adminCertificate))), c.client(ca.Store(t, certs.Request{Name: "eve"}))
		_, err := eve.Active(t.Context())
		wantText(t, err, "needs the right DESCRIBE")
		add := func(p acl.Permission) {
			entry := acl.Entry{Type: acl.Cluster, Name: "kafka-cluster", Pattern: acl.Literal, Principal: "User:eve", Host: "*", Operation: acl.All, Permission: p}
			orPanic(admin.CreateAcls(t.Context(), &controllerpb.CreateAclsRequest{Acls: []*metadatapb.Acl{image.ACLRecord(entry)}}))
		}
		add(acl.Allow)
		orPanic(controllerpb.NewReaderApiClient(eve).ListBrokers(t.Context(), &controllerpb.ListBrokersRequest{}))
		add(acl.Deny)
		_, err = controllerpb.NewReaderApiClient(eve).ListBrokers(t.Context(), &controllerpb.ListBrokersRequest{})
		wantText(t, err, "CLUSTER_AUTHORIZATION_FAILED")

		orPanic(admin.AlterConfigs(t.Context(), &controllerpb.AlterConfigsRequest{}))
		wantText(t, c.Logs(), `rule="nothing to change"`)
		wantText(t, c.Logs(), `result=done principal=User:admin`)
		wantText(t, c.Logs(), "principal=User:eve host=* operation=ACL_OPERATION_ALL permission=ACL_PERMISSION_DENY")
	})
}
