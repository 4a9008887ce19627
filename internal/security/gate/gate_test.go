package gate_test

import (
	"bytes"
	"context"
	"log/slog"
	"net/netip"
	"path"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/client"
	"github.com/quorate/quorate/internal/env/faultenv"
	"github.com/quorate/quorate/internal/security"
	"github.com/quorate/quorate/internal/security/acl"
	"github.com/quorate/quorate/internal/security/certs"
	"github.com/quorate/quorate/internal/security/certs/certstest"
	"github.com/quorate/quorate/internal/security/gate"
	brokerpb "github.com/quorate/quorate/proto/broker/v1"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

const (
	address        = "server:1"
	connectionsMax = 16
	notAuthorized  = "CLUSTER_AUTHORIZATION_FAILED"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// methods returns all methods of the project's services by their names in gRPC.
func methods() map[string]protoreflect.MethodDescriptor {
	all := map[string]protoreflect.MethodDescriptor{}
	for file := range protoregistry.GlobalFiles.RangeFiles {
		for i := 0; i < file.Services().Len() && strings.HasPrefix(string(file.Package()), "quorate."); i++ {
			service := file.Services().Get(i)
			for j := range service.Methods().Len() {
				m := service.Methods().Get(j)
				all["/"+string(service.FullName())+"/"+string(m.Name())] = m
			}
		}
	}
	return all
}

func newMessage(d protoreflect.MessageDescriptor) proto.Message {
	return must(protoregistry.GlobalTypes.FindMessageByName(d.FullName())).New().Interface()
}

// echoServer is a server behind a gate. It answers each message of any method with an empty one.
type echoServer struct {
	t       *testing.T
	ca      *certstest.CA
	network *faultenv.Network
	audit   *security.Audit
	// The test may use the following fields after synctest.Wait.
	lines  bytes.Buffer
	caller security.Caller // of the last message that has passed the gate
}

func startEcho(t *testing.T, change ...func(*certs.Config)) *echoServer {
	s := &echoServer{t: t, ca: certstest.New(t, "cluster"), network: faultenv.NewNetwork()}
	s.audit = security.NewAudit(slog.New(slog.NewTextHandler(&s.lines, nil)), time.Now, false)
	g := gate.Gate{
		TLS: s.ca.Store(t, certstest.Controller(1001), change...), Audit: s.audit, Image: image.Empty,
		Authorizer: security.NewAuthorizer(acl.Policy{SuperUsers: []string{"User:CN=admin"}}, s.audit),
	}
	server := grpc.NewServer(append(g.ServerOptions(), grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) (err error) {
		name, _ := grpc.Method(stream.Context())
		for m := methods()[name]; err == nil; {
			if err = stream.RecvMsg(newMessage(m.Input())); err == nil {
				s.caller = security.CallerOf(stream.Context())
				err = stream.SendMsg(newMessage(m.Output()))
			}
		}
		return err
	}))...)
	go server.Serve(g.Listen(must(s.network.Host("server").Listen(t.Context(), address)), new(client.Connections), connectionsMax))
	t.Cleanup(func() { server.Stop(); s.network.Close(); s.audit.Flush() })
	return s
}

func (s *echoServer) dial(store *certs.Store) *grpc.ClientConn {
	cc := must(grpc.NewClient(client.Target(address), client.DialOptions(store.Network(s.network.Host("client"), certs.AnyController))...))
	s.t.Cleanup(func() { cc.Close() })
	return cc
}

func (s *echoServer) as(r certs.Request) *grpc.ClientConn { return s.dial(s.ca.Store(s.t, r)) }

// open opens a stream. The returned function sends a message, and returns "ok", "unavailable" or the code of the refusal. It
// checks that a refusal is audited.
func (s *echoServer) open(ctx context.Context, cc *grpc.ClientConn, method string) func(proto.Message) string {
	s.audit.Flush()
	s.lines.Reset()
	stream, err := cc.NewStream(ctx, &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, method)
	return func(m proto.Message) string {
		if err == nil {
			stream.SendMsg(m) // RecvMsg returns its error
			err = stream.RecvMsg(new(controllerpb.NodeStatusRequest))
		}
		synctest.Wait()
		if refusal, ok := client.AsRefusal(err); ok {
			if !strings.Contains(s.lines.String(), "result=refused") {
				s.t.Errorf("%s: not audited: %v", method, err)
			}
			return refusal.Code.KafkaName()
		}
		return map[bool]string{true: "ok", false: "unavailable"}[err == nil]
	}
}

func TestEveryMethodHasARow(t *testing.T) {
	for name := range methods() {
		if _, ok := security.RightsOf(name); !ok {
			t.Errorf("%s has no row in internal/security/rights_grpc.go", name)
		}
	}
}

// The expected results follow from the services, not from the table of rights. All nodes have the id 0, as in an empty
// request.
func TestRolesDoNotContainEachOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startEcho(t)
		const reads = " ReaderApi ReplicaStatusApi Observe"
		for who, c := range map[string]struct {
			conn    *grpc.ClientConn
			allowed string
		}{
			"controller": {s.as(certstest.Controller(0)), "ControllerApi ProcessApi" + reads},
			"broker":     {s.as(certstest.Broker(0)), "BrokerApi MetadataStream ReplicaApi TransactionApi CreateTopics ReadCopy" + reads},
			"super user": {s.as(certs.Request{Name: "admin"}), "OperatorApi VerifyReplicas" + reads},
			"controller with the subject of a super user": {s.as(certs.Request{Name: "admin", Node: security.Node{Controller: true}}), "ControllerApi ProcessApi" + reads},
			"user without rights": {s.as(certs.Request{Name: "eve"}), // these methods check each item
				"CreateTopics DeleteTopics CreatePartitions AlterConfigs DescribeTopics DescribeConfigs ListReassignments ListDeletions"},
		} {
			for name, m := range methods() {
				want, allowed := notAuthorized, strings.Fields(c.allowed)
				if slices.Contains(allowed, string(m.Parent().Name())) || slices.Contains(allowed, path.Base(name)) {
					want = "ok"
				}
				if got := s.open(t.Context(), c.conn, name)(newMessage(m.Input())); got != want {
					t.Errorf("%s calls %s: got %s, want %s", who, name, got, want)
				}
			}
			if got := s.open(t.Context(), c.conn, "/quorate.New/Method")(new(controllerpb.NodeStatusRequest)); got != notAuthorized {
				t.Errorf("%s calls a method without a row: %s", who, got)
			}
		}
	})
}

func TestEveryMessageHasTheIDOfTheCertificate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startEcho(t)
		node := s.as(certs.Request{Node: security.Node{ID: 1, Controller: true, Broker: true}})
		for name, m := range methods() {
			field, ok := map[protoreflect.Name]protoreflect.Name{
				"BrokerApi": "broker_id", "MetadataStream": "broker_id", "ReplicaApi": "replica_id", "ControllerApi": "controller_id",
			}[m.Parent().Name()]
			if !ok || name == controllerpb.MetadataStream_Observe_FullMethodName { // a read, which ignores the id
				continue
			}
			send := s.open(t.Context(), node, name)
			for i, want := range []string{"ok", notAuthorized} {
				request := newMessage(m.Input())
				request.ProtoReflect().Set(m.Input().Fields().ByName(field), protoreflect.ValueOfInt32(int32(1+i)))
				if got := send(request); got != want {
					t.Errorf("%s of node 1 with the id %d: got %s, want %s", name, 1+i, got, want)
				}
			}
		}
	})
}

func TestOnlyBrokersForward(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startEcho(t)
		const elect = controllerpb.OperatorApi_ElectLeaders_FullMethodName
		broker := s.as(certstest.Broker(1))
		for i, c := range []struct {
			conn                    *grpc.ClientConn
			principal, method, want string
		}{
			{broker, "User:CN=admin", elect, "ok"},
			{broker, "User:eve", elect, notAuthorized},
			{broker, client.LegacyAnonymous, elect, notAuthorized},
			{broker, "User:*", elect, "INVALID_REQUEST"},
			{broker, "", elect, "INVALID_REQUEST"},
			{broker, "User:CN=admin", controllerpb.OperatorApi_AddController_FullMethodName, notAuthorized},
			{s.as(certs.Request{Name: "eve"}), "User:CN=admin", controllerpb.OperatorApi_CreateTopics_FullMethodName, "INVALID_REQUEST"},
			{s.as(certstest.Controller(1)), "User:CN=admin", elect, "INVALID_REQUEST"},
		} {
			user := security.Caller{Principal: c.principal, Address: netip.MustParseAddr("192.0.2.1"), Listener: "OUTSIDE", ClientID: "app\xff"}
			got := s.open(client.Forward(t.Context(), user), c.conn, c.method)(newMessage(methods()[c.method].Input()))
			if got != c.want || got == "ok" && s.caller != user {
				t.Errorf("case %d: got %s for %+v, want %s", i, got, s.caller, c.want)
			}
		}
	})
}

func TestPlainPeersAreTrustedOnlyDuringAMigration(t *testing.T) {
	for permissive, want := range map[bool]string{true: "ok", false: "unavailable"} {
		synctest.Test(t, func(t *testing.T) {
			s := startEcho(t, func(c *certs.Config) { c.AcceptPlain = permissive })
			got := s.open(t.Context(), s.dial(nil), brokerpb.ReplicaApi_Fetch_FullMethodName)(&brokerpb.ReplicaFetchRequest{ReplicaId: 7})
			if got != want || strings.Contains(s.lines.String(), "node.security.protocol") == permissive {
				t.Errorf("permissive %v: got %s, want %s; audit log: %s", permissive, got, want, &s.lines)
			}
		})
	}
}

func TestUsersAndSilentPeersLeaveRoomForNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startEcho(t)
		status := func(r certs.Request) string {
			return s.open(t.Context(), s.as(r), controllerpb.ReaderApi_NodeStatus_FullMethodName)(new(controllerpb.NodeStatusRequest))
		}
		var last string
		for range connectionsMax {
			must(s.network.Host("client").Dial(t.Context(), address))
			synctest.Wait()
			last = status(certs.Request{Name: "eve"})
		}
		if got := status(certstest.Broker(1)); got != "ok" || last != "unavailable" {
			t.Errorf("the broker gets %s, the last connection of the user %s", got, last)
		}
	})
}
