package kafka_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/quorate/quorate/broker/kafka"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/security"
	"github.com/quorate/quorate/internal/security/acl"
	"github.com/quorate/quorate/internal/security/acl/acltest"
	"github.com/quorate/quorate/internal/security/certs"
)

func createACLs(text string) *kmsg.CreateACLsRequest {
	req := &kmsg.CreateACLsRequest{Version: 3}
	for _, e := range acltest.Parse("User:eve", text) {
		req.Creations = append(req.Creations, kmsg.CreateACLsRequestCreation{
			ResourceType: kmsg.ACLResourceType(e.Type), ResourceName: e.Name, ResourcePatternType: kmsg.ACLResourcePatternType(e.Pattern),
			Principal: e.Principal, Host: e.Host, Operation: kmsg.ACLOperation(e.Operation), PermissionType: kmsg.ACLPermissionType(e.Permission),
		})
	}
	return req
}

func upsertUsers(names ...string) *kmsg.AlterUserSCRAMCredentialsRequest {
	req := &kmsg.AlterUserSCRAMCredentialsRequest{}
	for _, name := range names {
		req.Upsertions = append(req.Upsertions, kmsg.AlterUserSCRAMCredentialsRequestUpsertion{
			Name: name, Mechanism: 1, Iterations: 4096, Salt: []byte("the salt"), SaltedPassword: make([]byte, 32),
		})
	}
	return req
}

// wantItems compares the items of a response with a text, in which semicolons separate the items.
func wantItems[T any](t *testing.T, items []T, want string, fields func(T) []any) {
	t.Helper()
	var got []string
	for _, item := range items {
		got = append(got, strings.TrimSpace(fmt.Sprintln(fields(item)...)))
	}
	if got := strings.Join(got, "; "); got != want {
		t.Errorf("%q, want %q", got, want)
	}
}

func creationCode(r kmsg.CreateACLsResponseResult) []any { return []any{r.ErrorCode} }

func userCode(r kmsg.AlterUserSCRAMCredentialsResponseResult) []any {
	return []any{r.User, r.ErrorCode}
}

// anonymousSuperUser turns on ACLs, and permits everything to clients without a login.
func anonymousSuperUser(c *kafka.Config) {
	c.Authorizer = security.NewAuthorizer(acl.Policy{SuperUsers: []string{security.Anonymous}}, nil)
}

func TestACLRequestsNeedAnAuthorizer(t *testing.T) {
	w := start(t).dial()
	codes := []int16{
		do[*kmsg.CreateACLsResponse](w, createACLs("deny all topic *")).Results[0].ErrorCode,
		do[*kmsg.DescribeACLsResponse](w, &kmsg.DescribeACLsRequest{Version: 3}).ErrorCode,
		do[*kmsg.DeleteACLsResponse](w, &kmsg.DeleteACLsRequest{Version: 3, Filters: make([]kmsg.DeleteACLsRequestFilter, 1)}).Results[0].ErrorCode,
	}
	wantItems(t, codes, "54; 54; 54", func(code int16) []any { return []any{code} })
}

func TestACLsOverKafka(t *testing.T) {
	r := start(t, anonymousSuperUser)
	w := r.dial()
	create := createACLs("allow read topic x; allow read topic orders; deny write topic o* from=10.0.0.1; allow all topic orders for=User:bob; allow read group g")
	create.Creations[0].ResourcePatternType = kmsg.ACLResourcePatternTypeMatch
	r.b.SetMetadataVersion(1)
	if got := do[*kmsg.CreateACLsResponse](w, create).Results[1]; got.ErrorCode != kerr.UnsupportedVersion.Code ||
		!strings.Contains(*got.ErrorMessage, "quorate feature upgrade metadata.version=2") {
		t.Errorf("at metadata.version 1: %+v", got)
	}
	r.b.SetMetadataVersion(2)
	wantItems(t, do[*kmsg.CreateACLsResponse](w, create).Results, "42; 0; 0; 0; 0", creationCode)
	create.Creations[0].Principal = "User:\xff"
	wantItems(t, do[*kmsg.CreateACLsResponse](w, create).Results, "42; 42; 42; 42; 42", creationCode)

	describe := &kmsg.DescribeACLsRequest{Version: 1, ResourceType: kmsg.ACLResourceTypeAny, ResourceName: new("orders"),
		ResourcePatternType: kmsg.ACLResourcePatternTypeMatch, Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny}
	resource := func(r kmsg.DescribeACLsResponseResource) []any {
		fields := []any{r.ResourceType, r.ResourcePatternType, r.ResourceName}
		for _, a := range r.ACLs {
			fields = append(fields, a.Principal, a.Host, a.PermissionType, a.Operation)
		}
		return fields
	}
	const literal, prefixed = "TOPIC LITERAL orders User:bob * ALLOW ALL User:eve * ALLOW READ", "TOPIC PREFIXED o User:eve 10.0.0.1 DENY WRITE"
	wantItems(t, do[*kmsg.DescribeACLsResponse](w, describe).Resources, literal+"; "+prefixed, resource)
	wantItems(t, do[*kmsg.DeleteACLsResponse](w, &kmsg.DeleteACLsRequest{Version: 2, Filters: []kmsg.DeleteACLsRequestFilter{{}, {
		ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny, Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeDeny,
	}}}).Results, "42; 0 "+prefixed, func(r kmsg.DeleteACLsResponseResult) []any {
		fields := []any{r.ErrorCode}
		for _, a := range r.MatchingACLs {
			fields = append(fields, a.ResourceType, a.ResourcePatternType, a.ResourceName, a.Principal, a.Host, a.PermissionType, a.Operation)
		}
		return fields
	})
	wantItems(t, do[*kmsg.DescribeACLsResponse](w, describe).Resources, literal, resource)
	if got := do[*kmsg.DescribeACLsResponse](w, &kmsg.DescribeACLsRequest{Version: 3}); got.ErrorCode != kerr.InvalidRequest.Code {
		t.Errorf("invalid filter: %+v", got)
	}
}

// Other changes are confirmed after EveryBrokerMax, even if a broker has not applied them.
func TestACLChangeWaitsForEveryBroker(t *testing.T) {
	for delay, want := range map[time.Duration]string{kafka.DefaultConfig().EveryBrokerMax + time.Second: "0", time.Hour: "7"} {
		inBubble(t, func(t *testing.T, r *rig) {
			r.b.SetMetadataVersion(image.MetadataVersion)
			r.b.AppliedEverywhere = func(ctx context.Context) error { env.Sleep(ctx, delay); return ctx.Err() }
			w := r.dial()
			w.send(createACLs("deny all topic *"))
			time.Sleep(time.Minute)
			w.nc.SetDeadline(time.Time{})
			_, resp := w.answer()
			wantItems(t, resp.(*kmsg.CreateACLsResponse).Results, want, creationCode)
		}, anonymousSuperUser)
	}
}

func TestScramCredentialsOverKafka(t *testing.T) {
	r := start(t)
	r.b.SetMetadataVersion(image.MetadataVersion)
	w := r.dial()
	alter := upsertUsers("alice", "weak", "twice", "twice", "bob")
	alter.Upsertions[1].Iterations = 100
	alter.Upsertions[3].Mechanism, alter.Upsertions[3].SaltedPassword = 2, make([]byte, 64)
	alter.Deletions = []kmsg.AlterUserSCRAMCredentialsRequestDeletion{{Name: "absent", Mechanism: 1}}
	wantItems(t, do[*kmsg.AlterUserSCRAMCredentialsResponse](w, alter).Results, "absent 91; alice 0; weak 93; twice 92; bob 0", userCode)
	for want, users := range map[string][]kmsg.DescribeUserSCRAMCredentialsRequestUser{
		"alice 0 1 4096; bob 0 1 4096":    nil,
		"alice 0 1 4096; bob 92; weak 91": {{Name: "bob"}, {Name: "weak"}, {Name: "alice"}, {Name: "bob"}},
	} {
		results := do[*kmsg.DescribeUserSCRAMCredentialsResponse](w, &kmsg.DescribeUserSCRAMCredentialsRequest{Users: users}).Results
		wantItems(t, results, want, func(r kmsg.DescribeUserSCRAMCredentialsResponseResult) []any {
			fields := []any{r.User, r.ErrorCode}
			for _, c := range r.CredentialInfos {
				fields = append(fields, c.Mechanism, c.Iterations)
			}
			return fields
		})
	}
}

// Unlike the client in TestScramCredentialsOverKafka, this one is on another machine.
func TestPasswordWithoutTLSIsRefused(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		r.b.SetMetadataVersion(image.MetadataVersion)
		wantItems(t, do[*kmsg.AlterUserSCRAMCredentialsResponse](r.dial(), upsertUsers("alice")).Results, "alice 93", userCode)
		if r.b.Image().HasUser("alice") {
			t.Error("the user was created")
		}
	})
	withLogins(t, func(t *testing.T, r *loginRig) {
		r.b.SetMetadataVersion(image.MetadataVersion)
		wantItems(t, do[*kmsg.AlterUserSCRAMCredentialsResponse](r.dial(), upsertUsers("carol")).Results, "carol 0", userCode)
	}, onlyTLS(certs.AuthNone))
}

func TestClientQuotasOverKafka(t *testing.T) {
	type (
		entity = []kmsg.AlterClientQuotasRequestEntryEntity
		ops    = []kmsg.AlterClientQuotasRequestEntryOp
		filter = []kmsg.DescribeClientQuotasRequestComponent
	)
	r := start(t)
	r.b.SetMetadataVersion(image.MetadataVersion)
	w := r.dial()
	const in, out = image.QuotaProducerByteRate, image.QuotaConsumerByteRate
	alter := &kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{
		{Entity: entity{{Type: "ip", Name: new("::1")}}, Ops: ops{{Key: image.QuotaConnectionRate, Value: 1}}},
		{Entity: entity{{Type: "user"}}, Ops: ops{{Key: in, Value: 2}, {Key: out, Value: 9, Remove: true}}},
		{Entity: entity{{Type: "user", Name: new("eve")}}, Ops: ops{{Key: out, Value: 3}, {Key: in, Value: 4}}},
		{Entity: entity{{Type: "client-id"}, {Type: "user", Name: new("eve")}}, Ops: ops{{Key: in, Value: 5}}},
		{Entity: entity{{Type: "group"}}},
	}}
	for _, quotas := range []int{0, 5} {
		alter.ValidateOnly = quotas == 0
		wantItems(t, do[*kmsg.AlterClientQuotasResponse](w, alter).Entries, "ip 0; user 0; user 0; client-id 0; group 42",
			func(e kmsg.AlterClientQuotasResponseEntry) []any { return []any{e.Entity[0].Type, e.ErrorCode} })
		if n := r.b.Image().ClientQuotaCount(); n != quotas {
			t.Errorf("%d quotas, want %d", n, quotas)
		}
	}
	for _, c := range []struct {
		filter filter
		strict bool
		code   int16
		want   string
	}{
		{nil, false, 0, "ip 1; user 2; user 3 4; user 5"},
		{nil, true, 0, ""},
		{filter{{EntityType: "user", Match: new("eve")}}, false, 0, "user 3 4; user 5"},
		{filter{{EntityType: "user", MatchType: kmsg.QuotasMatchTypeAny}}, true, 0, "user 2; user 3 4"},
		{filter{{EntityType: "user", MatchType: kmsg.QuotasMatchTypeDefault}}, false, 0, "user 2"},
		{filter{{EntityType: "ip", Match: new("0:0:0:0:0:0:0:1")}}, true, 0, "ip 1"},
		{filter{{EntityType: "user"}}, false, 42, ""},
		{filter{{EntityType: "group", Match: new("g")}}, false, 42, ""},
	} {
		resp := do[*kmsg.DescribeClientQuotasResponse](w, &kmsg.DescribeClientQuotasRequest{Version: 1, Components: c.filter, Strict: c.strict})
		if resp.ErrorCode != c.code || c.code == 0 && resp.Entries == nil {
			t.Errorf("%+v: %+v", c, resp)
		}
		wantItems(t, resp.Entries, c.want, func(e kmsg.DescribeClientQuotasResponseEntry) []any {
			fields := []any{e.Entity[0].Type}
			for _, v := range e.Values {
				fields = append(fields, v.Value)
			}
			return fields
		})
	}
}
