package kafka_test

import (
	"bytes"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/quorate/quorate/broker/kafka"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/security"
	"github.com/quorate/quorate/internal/security/acl"
	"github.com/quorate/quorate/internal/security/acl/acltest"
)

// guarded is a server that enforces ACLs, with one anonymous client. It has the topics "secret" and "here".
type guarded struct {
	*rig
	w *wire
	// calls counts the requests that have reached a group coordinator or the controller. Both refuse them.
	calls atomic.Int64
}

func startGuarded(t testing.TB, audit *security.Audit, superUsers ...string) *guarded {
	g := &guarded{rig: start(t, func(c *kafka.Config) {
		c.Authorizer, c.Audit, c.LogLevel = security.NewAuthorizer(acl.Policy{SuperUsers: superUsers}, audit), audit, new(slog.LevelVar)
	})}
	for _, name := range []string{"secret", "here", image.ConsumerOffsetsTopic} {
		g.b.CreateTopic(name, 1, 1)
	}
	g.b.Coordinate = func(_ int32, _ any, reply func(any, error)) { g.calls.Add(1); reply(nil, kerr.NotCoordinator) }
	g.b.Refuse = func() error { g.calls.Add(1); return kerr.PolicyViolation }
	g.b.Verify = func(_ kafka.TransactionalProducer, ids []image.PartitionID) []error { return make([]error, len(ids)) }
	g.w = g.dial()
	return g
}

// grant replaces the ACLs of the client.
func (g *guarded) grant(text string) { g.b.SetACLs(acltest.Parse(security.Anonymous, text)...) }

// eachVersion calls f for every served version of every API.
func (g *guarded) eachVersion(f func(key kmsg.Key, version int16)) {
	for _, api := range do[*kmsg.ApiVersionsResponse](g.w, kmsg.NewPtrApiVersionsRequest()).ApiKeys {
		if api.ApiKey == kmsg.Produce.Int16() {
			api.MinVersion = 3 // lower versions are only advertised
		}
		for version := api.MinVersion; version <= api.MaxVersion; version++ {
			f(kmsg.Key(api.ApiKey), version)
		}
	}
}

// about returns a request in which each top-level list has one item for each name. Within an item, all texts and topic ids
// refer to its name. All other texts are the first name.
func (g *guarded) about(key kmsg.Key, version int16, names ...string) kmsg.Request {
	req := key.Request()
	g.populate(reflect.ValueOf(req).Elem(), names)
	switch req := req.(type) {
	case *kmsg.ProduceRequest:
		req.Acks, req.TransactionID = 1, nil
	case *kmsg.FetchRequest:
		req.ReplicaID = -1
	case *kmsg.MetadataRequest:
		for i := range req.Topics {
			req.Topics[i].TopicID = [16]byte{}
		}
	case *kmsg.DeleteTopicsRequest:
		for i := range req.Topics {
			req.Topics[i].TopicID = [16]byte{}
		}
	}
	return at(req, version)
}

func (g *guarded) populate(v reflect.Value, names []string) {
	switch p := v.Addr().Interface().(type) {
	case *string:
		*p = names[0]
	case **string:
		*p = &names[0]
	case *[16]byte:
		*p = g.id(names[0])
	case *[]byte:
		*p = batch(-1, -1, -1, "v")
	case *kmsg.ConfigResourceType:
		*p = kmsg.ConfigResourceTypeTopic
	case interface{ Default() }:
		p.Default()
		for i := range v.NumField() {
			if name := v.Type().Field(i).Name; name != "Metadata" && name != "ReplicaDirectoryID" { // these name no resource
				g.populate(v.Field(i), names)
			}
		}
	default:
		if v.Kind() == reflect.Slice {
			v.Set(reflect.MakeSlice(v.Type(), len(names), len(names)))
			for i := range names {
				g.populate(v.Index(i), names[i:i+1])
			}
		}
	}
}

// codes sends a request and returns the different error codes of the response in ascending order, without 0.
func (g *guarded) codes(req kmsg.Request) []int16 {
	return codesIn(reflect.ValueOf(do[kmsg.Response](g.w, req)).Elem())
}

func codesIn(v reflect.Value) (codes []int16) {
	for i := range v.NumField() {
		field := v.Field(i)
		if v.Type().Field(i).Name == "ErrorCode" && field.Int() != 0 {
			codes = append(codes, int16(field.Int()))
		}
		for k := 0; field.Kind() == reflect.Slice && field.Type().Elem().Kind() == reflect.Struct && k < field.Len(); k++ {
			codes = append(codes, codesIn(field.Index(k))...)
		}
	}
	slices.Sort(codes)
	return slices.Compact(codes)
}

func isRefusal(code int16) bool { return code == 29 || code == 30 || code == 31 || code == 53 }

// state returns a text that changes if a request has an effect.
func (g *guarded) state() string {
	end, _ := g.b.Partition("secret", 0).ListOffset(kafka.ListOffsetRequest{Timestamp: -1, CurrentLeaderEpoch: -1})
	return fmt.Sprint(g.b.Image().Offset(), g.calls.Load(), end, g.b.Kafka().Transactions.Describe("secret"))
}

// rightsInKafka contains the rights that Apache Kafka requires, in the order of its checks, and the APIs that need them.
var rightsInKafka = map[string]string{
	"":                       "ApiVersions SASLHandshake SASLAuthenticate DescribeCluster ListGroups ListTransactions",
	"write topic":            "Produce",
	"read topic":             "Fetch DescribeProducers",
	"describe topic":         "Metadata DescribeTopicPartitions ListOffsets OffsetForLeaderEpoch",
	"create topic":           "CreateTopics",
	"delete topic":           "DeleteTopics DeleteRecords",
	"alter topic":            "CreatePartitions",
	"describe-configs topic": "DescribeConfigs",
	"alter-configs topic":    "AlterConfigs IncrementalAlterConfigs",

	"describe group":                "FindCoordinator DescribeGroups ConsumerGroupDescribe",
	"read group":                    "JoinGroup SyncGroup Heartbeat LeaveGroup",
	"delete group":                  "DeleteGroups",
	"read group,describe topic":     "ConsumerGroupHeartbeat",
	"read group,read topic":         "OffsetCommit",
	"describe group,describe topic": "OffsetFetch",
	"delete group,read topic":       "OffsetDelete",

	"write transaction":                       "InitProducerID EndTxn",
	"write transaction,write topic":           "AddPartitionsToTxn",
	"write transaction,read group":            "AddOffsetsToTxn",
	"write transaction,read group,read topic": "TxnOffsetCommit",
	"describe transaction":                    "DescribeTransactions",

	"alter cluster":            "ElectLeaders AlterPartitionAssignments UpdateFeatures UnregisterBroker AddRaftVoter RemoveRaftVoter UnregisterController WriteTxnMarkers CreateACLs DeleteACLs AlterUserSCRAMCredentials",
	"describe cluster":         "ListPartitionReassignments DescribeQuorum DescribeLogDirs DescribeACLs DescribeUserSCRAMCredentials",
	"describe-configs cluster": "ListConfigResources DescribeClientQuotas",
	"alter-configs cluster":    "AlterClientQuotas",
}

// requiredRights returns the rights that an API needs on the resources with the name "secret", and the code for the lack
// of each.
func requiredRights(t *testing.T, key kmsg.Key) (rights []string, codes []int16) {
	for list, apis := range rightsInKafka {
		if !slices.Contains(strings.Fields(apis), key.Name()) {
			continue
		}
		for right := range strings.FieldsFuncSeq(list, func(r rune) bool { return r == ',' }) {
			_, kind, _ := strings.Cut(right, " ")
			if kind != "cluster" {
				right += " secret"
			}
			rights, codes = append(rights, right), append(codes, map[string]int16{"topic": 29, "group": 30, "cluster": 31, "transaction": 53}[kind])
		}
		return rights, codes
	}
	t.Fatalf("%s is missing in rightsInKafka", key.Name())
	return nil, nil
}

// In every version of every API, the rights of Kafka are sufficient and each of them is necessary. A refused request has
// no effect.
func TestRightsOfEveryAPI(t *testing.T) {
	g := startGuarded(t, nil)
	g.eachVersion(func(key kmsg.Key, version int16) {
		rights, codes := requiredRights(t, key)
		req := g.about(key, version, "secret")
		refused := func(acls string, code int16) {
			g.grant(acls)
			before, want := g.state(), []int16{code}
			resp := do[kmsg.Response](g.w, req)
			got := codesIn(reflect.ValueOf(resp).Elem())
			if dirs, ok := resp.(*kmsg.DescribeLogDirsResponse); ok && version < 3 && len(dirs.Dirs) == 0 {
				want = nil // these versions have no field for the error
			}
			if key == kmsg.OffsetFetch && code == 29 { // the coordinator answers first
				before, got = g.state(), slices.DeleteFunc(got, func(c int16) bool { return c == kerr.NotCoordinator.Code })
			}
			if !slices.Equal(got, want) || g.state() != before {
				t.Errorf("%s v%d with %q: codes %v, want %v; state %s, before %s", key.Name(), version, acls, got, want, g.state(), before)
			}
		}
		exact := ""
		for i, right := range rights {
			refused(exact, codes[i])
			refused(acltest.Everything+"; deny create cluster; deny cluster-action cluster; deny "+right, codes[i])
			exact += "allow " + right + ";"
		}
		g.grant(exact)
		if got := g.codes(req); slices.ContainsFunc(got, isRefusal) {
			t.Errorf("%s v%d with %q: codes %v", key.Name(), version, exact, got)
		}
	})
}

func TestSuperUserIgnoresDenials(t *testing.T) {
	g := startGuarded(t, nil, security.Anonymous)
	g.grant(strings.ReplaceAll(acltest.Everything, "allow", "deny"))
	g.eachVersion(func(key kmsg.Key, version int16) {
		if got := g.codes(g.about(key, version, "secret")); slices.ContainsFunc(got, isRefusal) {
			t.Errorf("%s v%d: codes %v", key.Name(), version, got)
		}
	})
}

// The responses for a forbidden topic and for a missing one differ only in the name, also beside an allowed topic.
func TestForbiddenTopicLooksLikeMissingTopic(t *testing.T) {
	g := startGuarded(t, nil)
	g.grant("allow describe topic here; allow all group *; allow all transaction here")
	id := g.id("secret")
	g.eachVersion(func(key kmsg.Key, version int16) {
		req := g.about(key, version, "here", "secret")
		if bytes.Contains(req.AppendTo(nil), id[:]) || key == kmsg.InitProducerID {
			return // ids cannot be guessed; each producer gets another epoch
		}
		forbidden := do[kmsg.Response](g.w, req).AppendTo(nil)
		missing := do[kmsg.Response](g.w, g.about(key, version, "here", "absent")).AppendTo(nil)
		if !bytes.Equal(bytes.ReplaceAll(forbidden, []byte("secret"), []byte("absent")), missing) {
			t.Errorf("%s v%d:\n%q\n%q", key.Name(), version, forbidden, missing)
		}
	})
}

// If one of two items is forbidden, the response contains both, and only that one is refused.
func TestPartialRefusals(t *testing.T) {
	g := startGuarded(t, nil)
	g.grant("allow all topic here; allow all group here; allow all transaction here")
	lists := map[kmsg.Key]string{kmsg.DescribeTransactions: "TransactionStates", kmsg.FindCoordinator: "Coordinators"}
	checked := map[kmsg.Key]bool{}
	g.eachVersion(func(key kmsg.Key, version int16) {
		if _, codes := requiredRights(t, key); len(codes) == 0 || codes[0] == 31 {
			return
		}
		req := g.about(key, version, "here", "secret")
		resp := reflect.ValueOf(do[kmsg.Response](g.w, req)).Elem()
		for _, name := range []string{lists[key], "Topics", "Groups", "Resources"} {
			list := resp.FieldByName(name)
			if !list.IsValid() || list.Len() == 0 {
				continue
			}
			checked[key] = true
			if list.Len() != 2 || slices.ContainsFunc(codesIn(list.Index(0)), isRefusal) || !slices.ContainsFunc(codesIn(list.Index(1)), isRefusal) {
				t.Errorf("%s v%d: %+v", key.Name(), version, resp)
			}
			id, encoded := g.id("secret"), resp.Addr().Interface().(kmsg.Response).AppendTo(nil)
			for _, identity := range [][]byte{[]byte("secret"), id[:]} {
				if bytes.Contains(encoded, identity) != bytes.Contains(req.AppendTo(nil), identity) {
					t.Errorf("%s v%d must identify the refused item as the request does: %q", key.Name(), version, encoded)
				}
			}
		}
	})
	if len(checked) != 24 {
		t.Errorf("%d APIs have answered for single items, want 24", len(checked))
	}
}

// Every shape of every request is answered, whatever the rights are. This includes null and empty lists.
func TestScrambledRequestsWithACLs(t *testing.T) {
	g := startGuarded(t, nil)
	rng := rand.New(rand.NewPCG(1, 2))
	for _, acls := range []string{"", "allow all topic here; allow all group here; allow all transaction here", acltest.Everything} {
		g.grant(acls)
		g.eachVersion(func(key kmsg.Key, version int16) {
			for i := range 6 {
				req := key.Request()
				if i > 0 {
					scramble(rng, g.rig, reflect.ValueOf(req).Elem())
				}
				switch req := req.(type) {
				case *kmsg.FetchRequest:
					req.MaxWaitMillis = 0
				case *kmsg.ProduceRequest:
					req.Acks = 1
				}
				resp := do[kmsg.Response](g.w, at(req, version))
				if acls != acltest.Everything && bytes.Contains(resp.AppendTo(nil), []byte("secret")) {
					t.Errorf("%s v%d with %q names a forbidden topic: %+v", key.Name(), version, acls, resp)
				}
			}
		})
	}
}

// A client without rights changes nothing, causes no panic, and never receives the name of a topic.
func FuzzRefusals(f *testing.F) {
	g := startGuarded(f, nil)
	g.eachVersion(func(key kmsg.Key, version int16) { f.Add(frame(g.about(key, version, "here", "absent"), 1)[4:]) })
	before := g.state()
	f.Fuzz(func(t *testing.T, request []byte) {
		r := &rig{t: t, addr: g.addr, network: g.network, reg: g.reg}
		w := r.dial()
		const last = -7 // the correlation id of a second request, which marks the end of the responses
		w.write(append(kbin.AppendBytes(nil, request), frame(kmsg.NewPtrApiVersionsRequest(), last)...))
		id, body, err := w.receive()
		if bytes.Contains(body, []byte("secret")) && !bytes.Contains(request, []byte("secret")) {
			t.Errorf("response %d names a forbidden topic: %q", id, body)
		}
		if err != nil && !w.isClosed() || r.closes("panic") > 0 || g.state() != before {
			t.Errorf("error %v, %v panics, state %s, before %s", err, r.closes("panic"), g.state(), before)
		}
	})
}
