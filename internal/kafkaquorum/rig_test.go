package kafkaquorum_test

import (
	"context"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/client"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/env/faultenv"
	"github.com/quorate/quorate/internal/node"
	"github.com/quorate/quorate/internal/security"
	"github.com/quorate/quorate/internal/security/certs"
	"github.com/quorate/quorate/internal/security/certs/certstest"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	"github.com/quorate/quorate/quorum/quorumtest"
	"github.com/quorate/quorate/quorum/raftnode/simstorage"
)

// The ids of the nodes that are not initial voters.
const spare, brokerID = 4, 9

// rig runs whole nodes in virtual time: the voters 1 to 3, and a broker.
type rig struct {
	t           *testing.T
	id          image.UUID
	network     *faultenv.Network
	ca          *certstest.CA // nil without TLS
	settings    []string
	directories map[int32]image.UUID
	// admin is the gRPC client of a super user.
	admin *client.Client

	mu  sync.Mutex
	log strings.Builder
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func addressOf(id int32) string { return fmt.Sprintf("n%d:3", id) }

// start starts a cluster. With TLS, the super user is User:CN=admin.
func start(t *testing.T, withTLS bool, settings ...string) *rig {
	r := &rig{t: t, id: node.RandomUUID(), network: faultenv.NewNetwork(), settings: settings, directories: map[int32]image.UUID{}}
	if withTLS {
		r.ca = certstest.New(t, r.id.String())
	}
	t.Cleanup(func() {
		r.network.Close()
		if t.Failed() {
			t.Log(r.logged())
		}
	})
	var voters []node.InitialController
	for id := int32(1); id <= 3; id++ {
		r.directories[id] = node.RandomUUID()
		voters = append(voters, node.InitialController{NodeID: image.BrokerID(id), RaftAddress: fmt.Sprintf("n%d:4", id), DirectoryID: r.directories[id]})
	}
	for id := int32(1); id <= 3; id++ {
		r.run(id, node.FormatOptions{InitialControllers: voters})
	}
	r.run(brokerID, node.FormatOptions{})
	r.admin = must(client.New(client.Config{Network: r.network.Host("client"), Controllers: []string{addressOf(1), addressOf(2), addressOf(3)}, TLS: r.store("admin")}))
	t.Cleanup(func() { r.admin.Close() })
	quorumtest.Eventually(t, "all nodes are registered", func() error {
		brokers, err := controllerpb.NewReaderApiClient(r.admin).ListBrokers(t.Context(), &controllerpb.ListBrokersRequest{})
		if err != nil || len(brokers.GetBrokers()) == 0 || brokers.GetBrokers()[0].GetRegistration().GetFenced() {
			return fmt.Errorf("brokers %v, %w", brokers, err)
		}
		status, err := controllerpb.NewReaderApiClient(r.admin).NodeStatus(t.Context(), &controllerpb.NodeStatusRequest{})
		if slices.ContainsFunc(status.GetMembers(), func(m *controllerpb.QuorumMember) bool { return m.GetGrpcAddress() == "" }) {
			return fmt.Errorf("members %v", status.GetMembers())
		}
		return err
	})
	return r
}

// run formats and starts a node.
func (r *rig) run(id int32, format node.FormatOptions) {
	host, identity := fmt.Sprint("n", id), security.Node{ID: id, Controller: id != brokerID, Broker: id == brokerID}
	set := []string{"process.roles=controller", "listeners=QUORUM://" + host + ":3,RAFT://" + host + ":4"}
	if identity.Broker {
		set = []string{"process.roles=broker", "listeners=KAFKA://" + host + ":1,GRPC://" + host + ":3", "controlled.shutdown.enable=false"}
	}
	set = append(set, fmt.Sprint("node.id=", id), "log.dirs=/data", "insecure.listeners=KAFKA,QUORUM,RAFT", "controller.listener.names=QUORUM",
		"controller.quorum.bootstrap.servers=n1:3,n2:3,n3:3")
	if r.ca != nil {
		set = append(set, "ssl.keystore.location="+r.ca.Files(r.t, certs.Request{Node: identity, Hosts: []string{host}}).Key,
			"ssl.truststore.location="+r.ca.Trust, "super.users=User:CN=admin")
	}
	e := &env.Env{Network: r.network.Host(host), FS: realPEM{faultenv.NewDisk()}, Clock: faultenv.NewClock(), RaftStorage: simstorage.Storage{}}
	cfg, _, err := node.Load(e.FS, node.Sources{Set: append(set, r.settings...)})
	format.Config, format.ClusterID = must(cfg, err), r.id
	must(node.Format(e, format))
	r.directories[id] = must(node.CheckIdentity(e.FS, cfg, "")).DirectoryID
	var running sync.WaitGroup
	running.Go(func() {
		err := node.Run(r.t.Context(), node.RunOptions{Config: cfg, Env: e, Logger: slog.New(slog.NewTextHandler(r, nil)).With("host", host),
			LogLevel: new(slog.LevelVar)})
		if r.t.Context().Err() == nil {
			r.t.Errorf("%s has ended: %v", host, err)
		}
	})
	r.t.Cleanup(running.Wait)
}

// realPEM is a disk in memory that reads PEM files from the operating system.
type realPEM struct{ env.FS }

func (f realPEM) of(name string) env.FS {
	if strings.HasSuffix(name, ".pem") {
		return env.OS("").FS
	}
	return f.FS
}

func (f realPEM) Stat(name string) (fs.FileInfo, error) { return f.of(name).Stat(name) }

func (f realPEM) OpenFile(name string, flag int, perm fs.FileMode) (env.File, error) {
	return f.of(name).OpenFile(name, flag, perm)
}

func (r *rig) Write(line []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.log.Write(line)
}

func (r *rig) logged() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.log.String()
}

// wantLine fails the test unless a line of the log contains all words.
func (r *rig) wantLine(words ...string) {
	r.t.Helper()
	for line := range strings.Lines(r.logged()) {
		if !slices.ContainsFunc(words, func(word string) bool { return !strings.Contains(line, word) }) {
			return
		}
	}
	r.t.Errorf("no line of the log contains %q", words)
}

// store returns the certificates of a user. The empty name has no own certificate.
func (r *rig) store(user string) *certs.Store {
	if r.ca == nil {
		return nil
	}
	return r.ca.Store(r.t, certs.Request{Name: user})
}

// active returns the id of the active controller, and of another voter.
func (r *rig) active() (active, standby int32) {
	active = must(r.admin.Active(r.t.Context())).ID
	return active, active%3 + 1
}

// dial returns a Kafka client of one address.
func (r *rig) dial(store *certs.Store, address string, options ...kgo.Opt) *kgo.Broker {
	c := must(kgo.NewClient(append(options, kgo.SeedBrokers(address), kgo.DisableClientMetrics(), kgo.Dialer(func(ctx context.Context, _, address string) (net.Conn, error) {
		return store.Network(r.network.Host("client"), certs.AnyNode).Dial(ctx, address)
	}))...))
	r.t.Cleanup(c.Close)
	return c.SeedBrokers()[0]
}

// do sends a request. The test fails if it has no response.
func do[R kmsg.Response](t *testing.T, to *kgo.Broker, req kmsg.Request) R {
	t.Helper()
	resp, err := to.Request(t.Context(), req)
	if err != nil {
		t.Fatalf("%s: %v", kmsg.NameForKey(req.Key()), err)
	}
	return resp.(R)
}

func wantCode(t *testing.T, what string, got int16, want error) {
	t.Helper()
	if err := kerr.ErrorForCode(got); err != want {
		t.Errorf("%s: %v, want %v", what, err, want)
	}
}

func newTopic(name string, partitions int32) *kmsg.CreateTopicsRequest {
	return &kmsg.CreateTopicsRequest{Version: 7, TimeoutMillis: 30_000, Topics: []kmsg.CreateTopicsRequestTopic{{Topic: name, NumPartitions: partitions, ReplicationFactor: 1}}}
}

// create returns the error code of the creation of a topic.
func create(t *testing.T, to *kgo.Broker, name string) int16 {
	t.Helper()
	return do[*kmsg.CreateTopicsResponse](t, to, newTopic(name, 1)).Topics[0].ErrorCode
}

// envelope returns a request as Kafka's broker forwards it for a client at 192.0.2.7.
func envelope(user string, inner kmsg.Request) *kmsg.EnvelopeRequest {
	return &kmsg.EnvelopeRequest{
		RequestData:       kmsg.NewRequestFormatter(kmsg.FormatterClientID("shop")).AppendRequest(nil, inner, 77)[4:],
		RequestPrincipal:  append(kbin.AppendCompactString(kbin.AppendCompactString([]byte{0, 0}, "User"), user), 0, 0),
		ClientHostAddress: []byte{192, 0, 2, 7},
	}
}

// forward sends a flexible request in an envelope, and returns the inner response.
func forward[R kmsg.Response](t *testing.T, to *kgo.Broker, user string, inner kmsg.Request) R {
	t.Helper()
	outer := do[*kmsg.EnvelopeResponse](t, to, envelope(user, inner))
	in, resp := kbin.Reader{Src: outer.ResponseData}, inner.ResponseKind()
	if id, tags := in.Int32(), in.Uvarint(); outer.ErrorCode != 0 || id != 77 || tags != 0 || resp.ReadFrom(in.Src) != nil {
		t.Fatalf("the envelope of %s has the response %+v", kmsg.NameForKey(inner.Key()), outer)
	}
	return resp.(R)
}

// allow gives a principal a right on the cluster.
func allow(t *testing.T, admin *kgo.Broker, principal, host string, operation kmsg.ACLOperation) {
	t.Helper()
	resp := do[*kmsg.CreateACLsResponse](t, admin, &kmsg.CreateACLsRequest{Creations: []kmsg.CreateACLsRequestCreation{{
		ResourceType: kmsg.ACLResourceTypeCluster, ResourceName: "kafka-cluster", ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
		Principal: principal, Host: host, Operation: operation, PermissionType: kmsg.ACLPermissionTypeAllow,
	}}})
	wantCode(t, "a new ACL", resp.Results[0].ErrorCode, nil)
}
