package outside_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/quorate/quorate/fsm/image"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
	"github.com/quorate/quorate/quorum"
	"github.com/quorate/quorate/quorum/client"
	"github.com/quorate/quorate/quorum/raftnode"
	"github.com/quorate/quorate/quorum/security"
	"github.com/quorate/quorate/test/cluster"
)

// unusedAddresses returns different addresses on loopback on which nothing listens.
func unusedAddresses(t *testing.T, count int) (addresses []string) {
	t.Helper()
	for range count {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		addresses = append(addresses, l.Addr().String())
	}
	return addresses
}

// embeddedController is a controller in the process of the test. ended receives the result of its Run.
type embeddedController struct {
	*quorum.Node
	ended chan error
}

// embedController runs a controller until the test ends.
func embedController(t *testing.T, cfg quorum.Config) embeddedController {
	t.Helper()
	cfg.Logger = slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelWarn}))
	node, err := quorum.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	c := embeddedController{node, make(chan error, 1)}
	go func() { c.ended <- node.Run(t.Context()); close(c.ended) }()
	t.Cleanup(func() { <-c.ended })
	return c
}

func TestFailedWriteEndsOnlyTheEmbeddedController(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	clusterID, addresses := quorum.NewClusterID(), unusedAddresses(t, 6)
	var voters []quorum.Voter
	for id, address := range addresses[3:] {
		voters = append(voters, quorum.Voter{NodeID: image.BrokerID(id), RaftAddress: address})
	}
	var broken [3]atomic.Bool
	var configs [3]quorum.Config
	var nodes [3]embeddedController
	for id, v := range voters {
		configs[id] = quorum.Config{DataDir: filepath.Join(t.TempDir(), "data"), GRPCAddress: addresses[id], RaftAddress: v.RaftAddress, Bootstrap: addresses[:3]}
		configs[id].StoreFault = func(call raftnode.StoreCall) error {
			if call == raftnode.CallStoreLogs && broken[id].Load() {
				return syscall.EIO
			}
			return nil
		}
		if err := quorum.Format(configs[id].DataDir, quorum.Identity{ClusterID: clusterID, NodeID: v.NodeID}, voters); err != nil {
			t.Fatal(err)
		}
		nodes[id] = embedController(t, configs[id])
	}
	for _, n := range nodes {
		if err := n.WaitReady(ctx); err != nil {
			t.Fatal(err)
		}
	}
	active := func() (found int) {
		cluster.Eventually(t, time.Minute, "a controller is active", func() error {
			for id, n := range nodes {
				if a := n.Status().GetActiveController(); a != nil && a.GetNodeId() == int32(id) && !broken[id].Load() {
					found = id
					return nil
				}
			}
			return errors.New("none is")
		})
		return found
	}
	c, err := client.New(client.Config{Controllers: addresses[:3]})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()

	first := active()
	broken[first].Store(true)
	cluster.Eventually(t, time.Minute, "a change is committed", func() error {
		_, err := controllerpb.NewBrokerApiClient(c).RegisterBroker(ctx, &controllerpb.RegisterBrokerRequest{
			ClusterId: clusterID, BrokerId: 7, IncarnationId: image.UUID{1}.Bytes(), DirectoryId: image.UUID{2}.Bytes(),
			Listeners: []*metadatapb.Listener{{Name: "MINE", Host: "127.0.0.1", Port: 4000}},
			StopKind:  metadatapb.StopKind_STOP_KIND_NEVER_RAN, Features: image.DeclaredFeatures(),
		})
		return err
	})
	if err := <-nodes[first].ended; !errors.Is(err, raftnode.ErrStoreFailed) || !errors.Is(err, syscall.EIO) {
		t.Fatalf("Run returned %v", err)
	}
	t.Logf("controller %d has replaced %d", active(), first)

	// The addresses and the directory are free, so the same process can start the controller again.
	broken[first].Store(false)
	again := embedController(t, configs[first])
	if err := again.WaitReady(ctx); err != nil {
		t.Fatal(err)
	}
	cluster.Eventually(t, time.Minute, "it has the change", func() error {
		if _, ok := again.Metadata().Broker(7); !ok {
			return errors.New("broker 7 is missing")
		}
		return nil
	})
}

// certify creates the directory ca in dir, with the certificates of controller 1, broker 7, admin and alice.
func certify(t *testing.T, dir, clusterID string) (ca string) {
	t.Helper()
	ca = filepath.Join(dir, "ca")
	for _, owner := range []string{"--node 1 --role controller --cluster-id " + clusterID, "--node 7 --role broker --cluster-id " + clusterID, "--user admin", "--user alice"} {
		if _, stderr, code := cluster.Run(t, append([]string{"cert", "create", "--ca", ca}, strings.Fields(owner)...)...); code != 0 {
			t.Fatal(stderr)
		}
	}
	return ca
}

// wantRights checks that a controller lets only admin create an ACL.
func wantRights(t *testing.T, ca, address string) {
	t.Helper()
	for user, allowed := range map[string]bool{"admin": true, "alice": false} {
		keystore := filepath.Join(ca, fmt.Sprintf("user-%s.pem", user))
		_, stderr, code := cluster.Run(t, "acl", "add", "--principal", "User:bob", "--operation", "read", "--topic", "shards",
			"--controllers", address, "--tls-ca", filepath.Join(ca, "ca.pem"), "--tls-cert", keystore)
		if allowed != (code == 0) || !allowed && !strings.Contains(stderr, "CLUSTER_AUTHORIZATION_FAILED") {
			t.Errorf("%s: exit code %d: %s", user, code, stderr)
		}
	}
}

func TestEmbeddedControllerWithTLSAndACLs(t *testing.T) {
	dir, clusterID, addresses := t.TempDir(), quorum.NewClusterID(), unusedAddresses(t, 2)
	ca := certify(t, dir, clusterID)
	cfg := quorum.Config{DataDir: filepath.Join(dir, "data"), GRPCAddress: addresses[0], RaftAddress: addresses[1]}
	var tlsErr, aclErr error
	cfg.TLS, tlsErr = security.OpenTLS(t.Context(), security.TLSConfig{
		Keystore: filepath.Join(ca, "node-1.pem"), Truststore: filepath.Join(ca, "ca.pem"), ClusterID: clusterID, Node: security.Node{ID: 1, Controller: true},
	})
	cfg.Authorizer, aclErr = security.NewAuthorizer(security.Policy{SuperUsers: []string{"User:CN=admin"}}, nil)
	formatErr := quorum.Format(cfg.DataDir, quorum.Identity{ClusterID: clusterID, NodeID: 1}, []quorum.Voter{{NodeID: 1, RaftAddress: cfg.RaftAddress}})
	if err := errors.Join(tlsErr, aclErr, formatErr); err != nil {
		t.Fatal(err)
	}
	node := embedController(t, cfg)
	wantRights(t, ca, cfg.GRPCAddress)
	want := security.ACL{Type: security.Topic, Name: "shards", Pattern: security.Literal, Principal: "User:bob", Host: "*", Operation: security.Read, Permission: security.Allow}
	if acls := node.Metadata().ACLs(); acls.Len() != 1 || !acls.Has(want) {
		t.Errorf("the image has %d ACLs, want only %v", acls.Len(), want)
	}
}
