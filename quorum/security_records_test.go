package quorum_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/client"
	"github.com/quorate/quorate/internal/security"
	"github.com/quorate/quorate/internal/security/acl"
	"github.com/quorate/quorate/internal/security/certs"
	"github.com/quorate/quorate/internal/security/certs/certstest"
	"github.com/quorate/quorate/internal/security/secret"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
	"github.com/quorate/quorate/quorum"
	"github.com/quorate/quorate/quorum/quorumtest"
)

// allMessages returns the messages of a stream that has just been opened.
func allMessages[T any](stream grpc.ServerStreamingClient[T], err error) (messages []*T, _ error) {
	for err == nil {
		var m *T
		if m, err = stream.Recv(); err == nil {
			messages = append(messages, m)
		}
	}
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return messages, err
}

// After 10,000 random additions and removals, with restarts and snapshots in between, every controller has the expected
// ACLs and decides like a loop over them (CVE-2024-27309).
func TestACLsSurviveRestartsAndSnapshots(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := quorumtest.Start(t, quorumtest.Options{Configure: shortLogs})
		rng := rand.New(rand.NewPCG(1, 2))
		random := func() acl.Entry {
			return acl.Entry{
				Type: acl.Topic, Name: fmt.Sprint(rng.IntN(200)), Pattern: acl.Literal + acl.PatternType(rng.IntN(2)),
				Principal: fmt.Sprint("User:", rng.IntN(10)), Host: acl.Wildcard, Operation: acl.Read, Permission: acl.Deny + acl.Permission(rng.IntN(2)),
			}
		}
		want := map[acl.Entry]bool{}
		for _, stopped := range c.Members {
			if err := stopped.Stop(); err != nil {
				t.Fatal(err)
			}
			operator := c.Operator(t, c.Active(t, stopped))
			for range 10 {
				create, remove := &controllerpb.CreateAclsRequest{}, &controllerpb.DeleteAclsRequest{}
				for i := range 334 {
					if e := random(); i < 167 {
						create.Acls, want[e] = append(create.Acls, image.ACLRecord(e)), true
					} else {
						f := acl.Filter{Type: e.Type, Name: &e.Name, Pattern: e.Pattern, Principal: &e.Principal, Operation: e.Operation, Permission: e.Permission}
						remove.Filters = append(remove.Filters, image.ACLFilterMessage(f))
						delete(want, e)
					}
				}
				_, err1 := operator.CreateAcls(soon(t), create)
				if _, err2 := operator.DeleteAcls(soon(t), remove); err1 != nil || err2 != nil {
					t.Fatal(err1, err2)
				}
			}
			time.Sleep(10 * time.Second) // the others take a snapshot and truncate their logs
			c.Run(t, stopped)
			c.SameImages(t)
			if stopped.Node.History().Metrics().Gaps.Load() == 0 {
				t.Fatalf("controller %d has received entries, not a snapshot", stopped.ID)
			}
		}
		for _, m := range c.Members {
			checkACLs(t, controllerpb.NewReaderApiClient(c.Conn(t, m)), slices.SortedFunc(maps.Keys(want), acl.Entry.Compare), random)
		}
	})
}

func checkACLs(t *testing.T, reader controllerpb.ReaderApiClient, want []acl.Entry, random func() acl.Entry) {
	local := &controllerpb.ReadOptions{Local: true}
	pieces, err := allMessages(reader.DescribeAcls(soon(t), &controllerpb.DescribeAclsRequest{Options: local, Filter: image.ACLFilterMessage(acl.Everything())}))
	var got []acl.Entry
	for _, piece := range pieces {
		for _, r := range piece.GetAcls() {
			got = append(got, image.ACLOf(r))
		}
	}
	if err != nil || len(pieces) < 2 || !slices.Equal(got, want) {
		t.Fatalf("%d ACLs in %d messages, want %d in several: %v", len(got), len(pieces), len(want), err)
	}
	for range 100 {
		q := random()
		has := func(p acl.Permission) bool {
			return slices.ContainsFunc(want, func(e acl.Entry) bool {
				return e.Permission == p && e.Principal == q.Principal && (e.Name == q.Name || e.Pattern == acl.Prefixed && strings.HasPrefix(q.Name, e.Name))
			})
		}
		r, err := reader.CheckAccess(soon(t), &controllerpb.CheckAccessRequest{Options: local, Principal: q.Principal,
			Operation: metadatapb.AclOperation_ACL_OPERATION_READ, ResourceType: metadatapb.AclResourceType_ACL_RESOURCE_TYPE_TOPIC, ResourceName: q.Name})
		if err != nil || r.GetAllowed() != (has(acl.Allow) && !has(acl.Deny)) {
			t.Fatalf("%s reads %s: %v, %v", q.Principal, q.Name, r, err)
		}
	}
}

// Not even a super user receives secrets from the log. A controller does, because it copies the entries into its history.
func TestOnlyControllersReadSecretsInTheLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca := certstest.New(t, quorumtest.ClusterID)
		c := quorumtest.Start(t, quorumtest.Options{Controllers: 1, Configure: func(cfg *quorum.Config) {
			cfg.TLS = ca.Store(t, certstest.Controller(int32(cfg.NodeID)))
			cfg.Authorizer = security.NewAuthorizer(acl.Policy{SuperUsers: []string{"User:CN=admin"}}, nil)
		}})
		m := c.Active(t)
		connect := func(r certs.Request) *client.Client {
			conn, err := client.New(client.Config{Network: c.Network.Host("client"), Controllers: []string{m.Config.GRPCAddress}, TLS: ca.Store(t, r)})
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { conn.Close() })
			return conn
		}
		admin := connect(certs.Request{Name: "admin"})
		password, err1 := client.SaltPassword(image.ScramSHA256, secret.New([]byte("pencil")), image.ScramIterationsMin)
		_, err2 := controllerpb.NewOperatorApiClient(admin).AlterUserScramCredentials(soon(t), &controllerpb.AlterUserScramCredentialsRequest{
			Users: []*controllerpb.UserChange{{User: "alice", Passwords: []*controllerpb.ScramPassword{password}}},
		})
		im, err3 := m.Node.Read(soon(t), nil)
		if err := errors.Join(err1, err2, err3); err != nil {
			t.Fatal(err)
		}
		alice, _ := im.ScramCredential("alice", image.ScramSHA256)
		for _, conn := range []*client.Client{connect(certstest.Controller(1002)), admin, connect(certstest.Controller(1003))} {
			pieces, err := allMessages(controllerpb.NewReaderApiClient(conn).ReadLog(soon(t), &controllerpb.ReadLogRequest{}))
			var received []byte
			for _, piece := range pieces {
				received, _ = proto.MarshalOptions{}.MarshalAppend(received, piece)
			}
			if err != nil || !bytes.Contains(received, []byte("alice")) || bytes.Contains(received, password.GetSaltedPassword()) {
				t.Fatalf("the log lacks the user, or has the salted password: %v", err)
			}
			for i, s := range []secret.Secret{alice.Salt, alice.StoredKey, alice.ServerKey, im.ClusterSecret()} {
				if got := bytes.Contains(received, s.Reveal()); got == (conn == admin) {
					t.Errorf("secret %d: received %v, as admin %v", i, got, conn == admin)
				}
			}
		}
	})
}
