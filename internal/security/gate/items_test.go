package gate_test

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/client"
	"github.com/quorate/quorate/internal/env/faultenv"
	"github.com/quorate/quorate/internal/panics"
	"github.com/quorate/quorate/internal/security"
	"github.com/quorate/quorate/internal/security/acl"
	"github.com/quorate/quorate/internal/security/acl/acltest"
	"github.com/quorate/quorate/internal/security/certs"
	"github.com/quorate/quorate/internal/security/certs/certstest"
	"github.com/quorate/quorate/internal/security/gate"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// serveOne serves one method behind a gate. The metadata has the topics "mine" and "top.secret", and the ACLs for eve.
func serveOne(t *testing.T, method, acls string, handle func(request proto.Message) proto.Message) *echoServer {
	d, offset := image.Empty().Fork(), image.NoOffset
	replay := func(r *metadatapb.Record) { offset++; must(0, d.Replay(offset, r)) }
	for _, name := range []string{"mine", "top.secret"} {
		replay(&metadatapb.Record{Kind: &metadatapb.Record_Topic{Topic: &metadatapb.Topic{Name: name, TopicId: fmt.Appendf(nil, "%16s", name)}}})
	}
	for _, e := range acltest.Parse("User:CN=eve", acls) {
		replay(&metadatapb.Record{Kind: &metadatapb.Record_Acl{Acl: image.ACLRecord(e)}})
	}
	im := d.Seal(offset, 0)
	s := &echoServer{t: t, ca: certstest.New(t, "cluster"), network: faultenv.NewNetwork()}
	g := gate.Gate{TLS: s.ca.Store(t, certstest.Controller(1001)), Image: func() *image.Image { return im },
		Authorizer: security.NewAuthorizer(acl.Policy{}, nil), Panics: panics.NewCatcher(slog.New(slog.DiscardHandler), time.Now)}
	m := methods()[method]
	service := &grpc.ServiceDesc{ServiceName: string(m.Parent().FullName())}
	if m.IsStreamingServer() {
		service.Streams = []grpc.StreamDesc{{StreamName: string(m.Name()), ServerStreams: true, Handler: func(_ any, stream grpc.ServerStream) error {
			request := newMessage(m.Input())
			if err := stream.RecvMsg(request); err != nil {
				return err
			}
			return stream.SendMsg(handle(request))
		}}}
	} else {
		service.Methods = []grpc.MethodDesc{{MethodName: string(m.Name()), Handler: func(_ any, ctx context.Context, decode func(any) error, intercept grpc.UnaryServerInterceptor) (any, error) {
			request := newMessage(m.Input())
			must(0, decode(request))
			return intercept(ctx, request, &grpc.UnaryServerInfo{FullMethod: method}, func(context.Context, any) (any, error) { return handle(request), nil })
		}}}
	}
	server := grpc.NewServer(g.ServerOptions()...)
	server.RegisterService(service, nil)
	go server.Serve(g.Listen(must(s.network.Host("server").Listen(t.Context(), address)), new(client.Connections), connectionsMax))
	t.Cleanup(func() { server.Stop(); s.network.Close() })
	return s
}

// itemCases contains calls by eve, in the text format of protobuf. received is the request that the handler must receive,
// returned is its response, and want is the response for eve without the messages of refusals. A want of "refused" means
// TOPIC_AUTHORIZATION_FAILED for the whole call.
var itemCases = []struct{ method, acls, request, received, returned, want string }{
	{"CreateTopics", "allow create topic mine", `topics:[{SECRET},{MINE}]`, `topics{MINE}`, `topics{MINE configs{}}`, `topics:[{SECRET error{code:29}},{MINE}]`},
	{"CreateTopics", "allow create cluster; allow describe-configs topic *", `topics{SECRET}`, `topics{SECRET}`, `topics{SECRET configs{}}`, `topics{SECRET configs{}}`},
	{"CreateTopics", "allow create cluster", `topics{name:"top_secret"}`, `topics{name:"top_secret"}`, `topics{name:"top_secret" error{code:17 message:"top.secret"}}`, `topics{name:"top_secret" error{code:17}}`},
	{"DeleteTopics", "allow delete topic mine", `topics:[{SECRET},{name:"absent"},{MINE},{SECRET_ID},{topic_id:"x"},{MINE_ID}]`, `topics:[{MINE},{MINE_ID}]`, `topics:[{MINE},{MINE_ID}]`,
		`topics:[{SECRET error{code:29}},{name:"absent" error{code:29}},{MINE},{SECRET_ID error{code:29}},{topic_id:"x" error{code:100}},{MINE_ID}]`},
	{"CreatePartitions", "allow all cluster; allow alter topic mine", `topics:[{MINE},{SECRET}]`, `topics{MINE}`, `topics{MINE}`, `topics:[{MINE},{SECRET error{code:29}}]`},
	{"AlterConfigs", "allow alter-configs topic mine; allow alter cluster", `resources:[{type:2 SECRET},{type:2 MINE},{type:32 MINE},{type:4},{}]`, `resources{type:2 MINE}`, `resources{MINE}`,
		`resources:[{type:2 SECRET error{code:29}},{MINE},{type:32 MINE error{code:30}},{type:4 error{code:31}},{error{code:31}}]`},
	{"DescribeConfigs", "allow describe-configs cluster; allow describe topic *", `resources:[{type:2 MINE},{type:4}]`, `resources{type:4}`, `resources{}`, `resources:[{type:2 MINE error{code:29}},{}]`},
	{"DescribeTopics", "allow describe topic mine", ``, ``, `topics:[{MINE configs{}},{SECRET}]`, `topics{MINE}`},
	{"DescribeTopics", "allow all topic mine", `names:"mine"`, `names:"mine"`, `topics{MINE configs{}}`, `topics{MINE configs{}}`},
	{"DescribeTopics", "allow all topic mine", `names:["mine","top.secret"]`, ``, ``, "refused"},
	{"DescribeTopics", "allow all topic mine", `names:"absent"`, ``, ``, "refused"},
	{"ListReassignments", "allow describe topic mine", ``, ``, `reassignments:[{topic:"mine"},{topic:"top.secret"}]`, `reassignments{topic:"mine"}`},
	{"ListReassignments", "allow describe topic mine", `topics:"absent"`, ``, ``, "refused"},
	{"ListDeletions", "allow describe topic mine", ``, ``, `topics:[{MINE},{SECRET}]`, `topics{MINE}`},
	{"CheckStop", "allow describe cluster; allow describe topic mine", ``, ``, `harmed_partitions:2 harms:[{topic:"mine"},{topic:"top.secret"}]`, `harmed_partitions:2 harms{topic:"mine"}`},
	{"DescribeReplicas", "allow describe cluster; allow describe topic mine", ``, ``, `replicas:[{SECRET_ID},{MINE_ID},{}]`, `replicas{MINE_ID}`},
	{"DescribeReplicas", "allow describe cluster; allow describe topic mine", `partitions:[{SECRET_ID},{MINE_ID}]`, `partitions:[{SECRET_ID},{MINE_ID}]`,
		`replicas:[{SECRET_ID size_bytes:1},{MINE_ID size_bytes:1}]`, `replicas:[{SECRET_ID error{code:29}},{MINE_ID size_bytes:1}]`},
}

func parse(into proto.Message, text string) proto.Message {
	text = strings.NewReplacer("SECRET_ID", `topic_id:"      top.secret"`, "MINE_ID", `topic_id:"            mine"`, "SECRET", `name:"top.secret"`, "MINE", `name:"mine"`).Replace(text)
	return must(into, prototext.Unmarshal([]byte(text), into))
}

// clearMessages removes the messages from the errors of a response, except those that name the forbidden topic.
func clearMessages(response proto.Message) {
	for field, value := range response.ProtoReflect().Range {
		for i := 0; field.IsList() && i < value.List().Len(); i++ {
			item, ok := value.List().Get(i).Message().Interface().(interface{ GetError() *controllerpb.Error })
			if ok && item.GetError() != nil && !strings.Contains(item.GetError().Message, "top.secret") {
				item.GetError().Message = ""
			}
		}
	}
}

// Each method with rights on single items checks them, for a user's own connection and for a forwarded user.
func TestRightsOnItems(t *testing.T) {
	for name, m := range methods() {
		rights, _ := security.RightsOf(name)
		covered := false
		for _, c := range itemCases {
			if c.method != string(m.Name()) {
				continue
			}
			covered = true
			synctest.Test(t, func(t *testing.T) {
				s := serveOne(t, name, c.acls, func(request proto.Message) proto.Message {
					if !proto.Equal(request, parse(newMessage(m.Input()), c.received)) {
						t.Errorf("%s: the handler received %v, want %s", c.method, request, c.received)
					}
					return parse(newMessage(m.Output()), c.returned)
				})
				call := func(ctx context.Context, cc *grpc.ClientConn) {
					got := newMessage(m.Output())
					err := cc.Invoke(ctx, name, parse(newMessage(m.Input()), c.request), got)
					if refusal, ok := client.AsRefusal(err); ok && refusal.Code == 29 && c.want == "refused" {
						return
					}
					if clearMessages(got); err != nil || c.want == "refused" || !proto.Equal(got, parse(newMessage(m.Output()), c.want)) {
						t.Errorf("%s with %q: %v, %v; want %s", c.method, c.acls, got, err, c.want)
					}
				}
				call(t.Context(), s.as(certs.Request{Name: "eve"}))
				if rights.Forwarded {
					call(client.Forward(t.Context(), security.Caller{Principal: "User:CN=eve"}), s.as(certstest.Broker(1)))
				}
			})
		}
		if covered != rights.PerItem() {
			t.Errorf("%s: itemCases and the table of rights do not agree", name)
		}
	}
}

func TestPanicEndsOneCall(t *testing.T) {
	for _, method := range []string{controllerpb.ReaderApi_ListDeletions_FullMethodName, controllerpb.ReaderApi_DescribeTopics_FullMethodName} {
		synctest.Test(t, func(t *testing.T) {
			cc := serveOne(t, method, "", func(proto.Message) proto.Message { panic("bug") }).as(certs.Request{Name: "eve"})
			for range 2 {
				empty := newMessage(methods()[method].Input())
				if err := cc.Invoke(t.Context(), method, empty, empty); !strings.Contains(fmt.Sprint(err), panics.ErrPanicked.Error()) {
					t.Errorf("%s: %v", method, err)
				}
			}
		})
	}
}
