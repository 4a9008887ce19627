package node_test

import (
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/broker/metadata"
	"github.com/quorate/quorate/broker/replica"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/security/acl"
	"github.com/quorate/quorate/internal/security/certs"
	"github.com/quorate/quorate/internal/security/certs/certstest"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

var adminCertificate = certs.Request{Name: "admin"}

func wantText(t *testing.T, got any, want string) {
	t.Helper()
	if !strings.Contains(fmt.Sprint(got), want) {
		t.Errorf("got %.300v, want %q", got, want)
	}
}

// isOpen reports whether the peer keeps a connection open for a moment.
func isOpen(conn net.Conn) bool {
	timer := time.AfterFunc(10*time.Millisecond, func() { conn.Close() })
	io.Copy(io.Discard, conn)
	return !timer.Stop()
}

func TestRunningClusterChangesToTLS(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startTLSCluster(t, "")
		defer c.load(5 * time.Second)() // less than a session, so no step may cost a broker its session
		_, err := c.dial(c.ca.Store(t, adminCertificate), "n1"+raftPort)
		wantText(t, err, "check whether the listener uses TLS")
		wantText(t, c.logged(), "set ssl.keystore.location")
		for _, protocol := range []string{"PLAINTEXT", "PERMISSIVE", "SSL"} {
			for _, n := range c.nodes {
				n.stop()
				c.start(n, protocol)
				c.awaitReady(n)
				time.Sleep(2 * time.Second)
			}
			if strings.Contains(c.logged(), "result=refused") {
				t.Errorf("%s: a node has refused another one", protocol)
			}
			for _, address := range []string{"n1" + grpcPort, "n1" + raftPort, "n4" + grpcPort} {
				conn := orPanic(c.dial(nil, address))
				conn.Write([]byte("P"))
				if open := isOpen(conn); open != (protocol != "SSL") {
					t.Errorf("%s: %s accepts plain text: %v", protocol, address, open)
				}
			}
		}
		wantText(t, c.logged(), "set node.security.protocol=SSL")
	})
}

func TestCertificatesAndCAAreReplacedUnderLoad(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startTLSCluster(t, "SSL")
		defer c.load(2 * time.Second)()
		next := certstest.New(t, c.ca.ClusterID)
		certstest.Write(t, c.ca.Trust, append(c.ca.CertificatePEM(), next.CertificatePEM()...))
		old := c.ca.Store(t, adminCertificate)
		observer := c.client(old)
		before := orPanic(observer.Active(t.Context()))
		observer.Close()
		time.Sleep(certs.ReloadInterval)

		var pairs []certs.Pair
		for i, n := range c.nodes {
			pairs = append(pairs, next.NewPair(t, n.request))
			certstest.Write(t, n.keystore, pairs[i].KeystorePEM())
			time.Sleep(time.Second)
		}
		time.Sleep(certs.ReloadInterval + 10*time.Second) // the nodes renew their connections one by one
		for _, port := range []string{grpcPort, raftPort, sslPort} {
			conn := orPanic(c.dial(old, "n3"+port))
			if !conn.(interface{ ConnectionState() tls.ConnectionState }).ConnectionState().PeerCertificates[0].Equal(pairs[2].Certificate) {
				t.Errorf("port %s has the old certificate", port)
			}
			conn.Close()
		}

		certstest.Write(t, c.ca.Trust, next.CertificatePEM())
		time.Sleep(certs.ReloadInterval)
		if strings.Contains(c.logged(), "no longer trusted") {
			t.Error("connections between nodes still depended on the old CA")
		}
		wantText(t, c.client(old).Statuses(t.Context())[0].Err, "this client's certificate")
		if after := orPanic(c.client(next.Store(t, adminCertificate)).Active(t.Context())); after != before {
			t.Errorf("the active controller was %+v and is %+v", before, after)
		}
		if strings.Contains(c.logged(), "ConnectionRefused") {
			t.Error("a closed connection has ended the session of a live broker")
		}

		certstest.Write(t, c.nodes[3].keystore, pairs[0].KeystorePEM())
		c.nodes[3].reload <- struct{}{}
		synctest.Wait()
		metrics := c.get(c.nodes[3], "/metrics")
		wantText(t, metrics, `quorate_tls_reload_failures_total{listener="GRPC"} 1`)
		wantText(t, metrics, `quorate_tls_certificate_expiry_seconds{listener="SSL"} 7.77`)
	})
}

func TestRevocationClosesConnectionsOnEveryListener(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startTLSCluster(t, "SSL")
		for port, r := range map[string]certs.Request{grpcPort: adminCertificate, sslPort: adminCertificate, raftPort: certstest.Controller(9)} {
			stolen := c.ca.NewPair(t, r)
			revoked, other := orPanic(c.dial(c.ca.Client(t, stolen), "n1"+port)), orPanic(c.dial(c.ca.Store(t, r), "n1"+port))
			synctest.Wait()
			c.ca.SetRevoked(t, stolen.Certificate)
			c.nodes[0].reload <- struct{}{}
			if revoked, other := isOpen(revoked), isOpen(other); revoked || !other {
				t.Errorf("port %s: open are the revoked connection %v, the other one %v", port, revoked, other)
			}
		}
	})
}

// Only the end of a broker's process ends its session early. A node that takes over its address gets no requests.
func TestOtherNodesCannotActAsABroker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startTLSCluster(t, "SSL")
		admin, impostor := c.as(adminCertificate), c.as(certstest.Broker(1))
		epoch, _ := c.broker4(admin)
		_, err := controllerpb.NewBrokerApiClient(impostor).BrokerHeartbeat(t.Context(), &controllerpb.BrokerHeartbeatRequest{BrokerId: 4, BrokerEpoch: epoch, WantShutDown: true})
		wantText(t, err, "CLUSTER_AUTHORIZATION_FAILED")
		impostor.Close()
		c.network.Sever("n4", "*") // the controller checks the address, while all places for handshakes are taken
		for range 300 {
			orPanic(c.dial(nil, "n4"+grpcPort))
			synctest.Wait()
		}
		for range 30 {
			time.Sleep(100 * time.Millisecond)
			if _, fenced := c.broker4(admin); fenced {
				t.Fatal("a live broker is fenced")
			}
		}
		for target, want := range map[certs.Target]string{certs.Broker(4): "<nil>", certs.Broker(3): "not broker 3"} {
			_, err := controllerpb.NewReaderApiClient(orPanic(admin.ConnTo(target, "n4"+grpcPort))).NodeStatus(t.Context(), &controllerpb.NodeStatusRequest{})
			wantText(t, err, want)
		}
		for leader, want := range map[image.BrokerID]string{4: "<nil>", 3: "not broker 3"} {
			follower := orPanic(replica.GRPC(c.network.Host("client"), c.ca.Store(t, certstest.Broker(1))).Dial(leader, "n4"+grpcPort))
			_, err := controllerpb.NewReaderApiClient(follower).NodeStatus(t.Context(), &controllerpb.NodeStatusRequest{})
			wantText(t, err, want)
			follower.Close()
		}
		_, err = metadata.Via(admin)(t.Context(), "n4"+grpcPort, &controllerpb.FollowRequest{})
		wantText(t, err, "not a controller")
		c.network.Isolate("n4") // its shutdown must not reach the controller
		go c.nodes[3].stop()
		synctest.Wait()
		c.network.Down("n4")
		c.network.HealAll()
		time.Sleep(100 * time.Millisecond)
		if _, fenced := c.broker4(admin); !fenced {
			t.Error("a dead broker is not fenced early")
		}
	})
}

func TestRightsOfAUserOnGRPC(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startTLSCluster(t, "SSL")
		admin, eve := controllerpb.NewOperatorApiClient(c.as(adminCertificate)), c.as(certs.Request{Name: "eve"})
		_, err := eve.Active(t.Context())
		wantText(t, err, "needs the right DESCRIBE")
		add := func(p acl.Permission) {
			entry := acl.Entry{Type: acl.Cluster, Name: "kafka-cluster", Pattern: acl.Literal, Principal: "User:CN=eve", Host: "*", Operation: acl.All, Permission: p}
			orPanic(admin.CreateAcls(t.Context(), &controllerpb.CreateAclsRequest{Acls: []*metadatapb.Acl{image.ACLRecord(entry)}}))
		}
		add(acl.Allow)
		orPanic(controllerpb.NewReaderApiClient(eve).ListBrokers(t.Context(), &controllerpb.ListBrokersRequest{}))
		add(acl.Deny)
		_, err = controllerpb.NewReaderApiClient(eve).ListBrokers(t.Context(), &controllerpb.ListBrokersRequest{})
		wantText(t, err, "CLUSTER_AUTHORIZATION_FAILED")

		orPanic(admin.AlterConfigs(t.Context(), &controllerpb.AlterConfigsRequest{}))
		wantText(t, c.logged(), `rule="nothing to change"`)
		wantText(t, c.logged(), `result=done principal="User:CN=admin"`)
		wantText(t, c.logged(), "principal=User:CN=eve host=* operation=ACL_OPERATION_ALL permission=ACL_PERMISSION_DENY")
	})
}
