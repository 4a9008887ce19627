package controller_test

import (
	"crypto/pbkdf2"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"strings"
	"testing"

	"github.com/quorate/quorate/fsm/image"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
	"github.com/quorate/quorate/quorum/controller"
)

// The example of RFC 7677 has these keys. A dry run returns none of them.
func TestCredentialKeys(t *testing.T) {
	h := newHarness(t)
	h.claim()
	salt, _ := base64.StdEncoding.DecodeString("W22ZaJ0SNY7soEsUEjb6gQ==")
	user := parseUser("user set=1")
	user.Passwords[0].Salt = salt
	user.Passwords[0].SaltedPassword, _ = pbkdf2.Key(sha256.New, "pencil", salt, 4096, sha256.Size)
	for dryRun, want := range map[bool]string{
		false: "c2VjcmV0 W22ZaJ0SNY7soEsUEjb6gQ== WG5d8oPm3OtcPnkdi4Uo7BkeZkBFzpcXkuLmtbsT4qY= wfPLwcE6nTWhTAmQ7tl2KeoiWGPlZqQxSrmfPwDl2dU=",
		true:  "",
	} {
		d, err := controller.AlterUserScramCredentials(h.view(), &controllerpb.AlterUserScramCredentialsRequest{Users: []*controllerpb.UserChange{user}, ValidateOnly: dryRun})
		records := append(d.Records, d.Response.GetRecords()...)
		if err != nil || len(records) != 2 {
			t.Fatalf("%d records, %v", len(records), err)
		}
		c, text := records[1].GetScramCredential(), base64.StdEncoding.EncodeToString
		if got := strings.TrimSpace(fmt.Sprintln(text(records[0].GetClusterSecret().Secret), text(c.Salt), text(c.StoredKey), text(c.ServerKey))); got != want {
			t.Errorf("dry run %v: %q, want %q", dryRun, got, want)
		}
	}
}

func TestSecurityLimits(t *testing.T) {
	createACLs := func(format string) func(controller.View, int, int) ([]*metadatapb.Record, error) {
		return func(v controller.View, from, to int) ([]*metadatapb.Record, error) {
			d, err := controller.CreateAcls(v, &controllerpb.CreateAclsRequest{Acls: series(format, from, to, parseACL)})
			return d.Records, err
		}
	}
	for _, c := range []struct {
		limit  int
		text   string
		create func(v controller.View, from, to int) ([]*metadatapb.Record, error)
	}{
		{3, "4 ACLs", createACLs("allow read topic literal %d User:eve *")},
		{1000, "more than 1000 ACLs for the resource name", createACLs("allow read topic literal a User:eve ::%x")},
		{3, "4 users", func(v controller.View, from, to int) ([]*metadatapb.Record, error) {
			d, err := controller.AlterUserScramCredentials(v, &controllerpb.AlterUserScramCredentialsRequest{Users: series("%d set=1", from, to, parseUser)})
			return d.Records, err
		}},
		{3, "4 quotas", func(v controller.View, from, to int) ([]*metadatapb.Record, error) {
			d, err := controller.AlterClientQuotas(v, &controllerpb.AlterClientQuotasRequest{Entities: series("user=%d | request_percentage=1", from, to, parseQuotas)})
			return d.Records, err
		}},
	} {
		h := newHarness(t)
		h.claim()
		h.limits.ACLsMax, h.limits.UsersMax, h.limits.QuotasMax = c.limit, c.limit, c.limit
		records, err := c.create(h.view(), 0, c.limit)
		if err == nil {
			h.image, err = replay(h.image, records...)
		}
		if err != nil {
			t.Fatalf("%s: at the limit: %v", c.text, err)
		}
		if _, err := c.create(h.view(), c.limit, c.limit+1); !strings.Contains(fmt.Sprint(err), c.text) {
			t.Errorf("%s: above the limit: %v", c.text, err)
		}
		if h.image.ACLs().Len() < 1000 {
			continue
		}
		for principal, refused := range map[string]bool{"-": true, "User:eve": false} {
			filters := series("any any topic literal other-%d "+principal+" -", 0, 1001, parseFilter)
			if _, err := controller.DeleteAcls(h.view(), &controllerpb.DeleteAclsRequest{Filters: filters}); (err != nil) != refused {
				t.Errorf("1001 filters with the principal %s: %v", principal, err)
			}
		}
	}
}

func series[T any](format string, from, to int, parse func(string) T) (items []T) {
	for i := from; i < to; i++ {
		items = append(items, parse(fmt.Sprintf(format, i)))
	}
	return items
}

// A node of an older release stops at a field that it does not know.
func TestSecurityProtocolNeedsVersion2(t *testing.T) {
	for level, want := range map[int32]string{1: "", 2: "SASL_SSL"} {
		h := newHarness(t)
		h.startAt(level)
		req := registerRequest(1, "inc", "dir")
		req.Listeners[0].SecurityProtocol = "SASL_SSL"
		d, err := controller.RegisterBroker(h.view(), req)
		carryOut(h, d, err)
		if got := h.broker(1).Listeners[0].SecurityProtocol; got != want {
			t.Errorf("level %d: protocol %q, want %q", level, got, want)
		}
		for _, r := range []*metadatapb.Record{
			{Kind: &metadatapb.Record_RegisterBroker{RegisterBroker: &metadatapb.RegisterBroker{Listeners: req.Listeners}}},
			{Kind: &metadatapb.Record_Acl{}}, {Kind: &metadatapb.Record_ScramCredential{}}, {Kind: &metadatapb.Record_ClientQuota{}},
		} {
			if err := controller.CheckLevels(h.image, []*metadatapb.Record{r}); (err == nil) != (level == 2) {
				t.Errorf("level %d: %T: %v", level, r.Kind, err)
			}
		}
	}
}

// startAt starts the log at a level of metadata.version, as the release of that level did.
func (h *harness) startAt(level int32) {
	h.write([]*metadatapb.Record{{Kind: &metadatapb.Record_FeatureLevel{FeatureLevel: &metadatapb.FeatureLevel{Name: image.FeatureMetadataVersion, Level: level}}}})
}
