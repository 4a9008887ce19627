package image

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/quorate/quorate/fsm/record"
	"github.com/quorate/quorate/internal/security/acl"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

func testACL(topic string) acl.Entry {
	return acl.Entry{Type: acl.Topic, Name: topic, Pattern: acl.Prefixed, Principal: "User:eve", Host: "*", Operation: acl.Read, Permission: acl.Allow}
}

func recACL(e acl.Entry, remove bool) *metadatapb.Record {
	if remove {
		return &metadatapb.Record{Kind: &metadatapb.Record_RemoveAcl{RemoveAcl: &metadatapb.RemoveAcl{Acl: ACLRecord(e)}}}
	}
	return &metadatapb.Record{Kind: &metadatapb.Record_Acl{Acl: ACLRecord(e)}}
}

// recCredential returns a record that sets a credential, or removes it if the salt is empty.
func recCredential(user string, m ScramMechanism, salt string) *metadatapb.Record {
	if salt == "" {
		return &metadatapb.Record{Kind: &metadatapb.Record_RemoveScramCredential{
			RemoveScramCredential: &metadatapb.RemoveScramCredential{User: user, Mechanism: metadatapb.ScramMechanism(m)}}}
	}
	key := bytes.Repeat([]byte("planted!"), 4*int(m))
	return &metadatapb.Record{Kind: &metadatapb.Record_ScramCredential{ScramCredential: &metadatapb.ScramCredential{
		User: user, Mechanism: metadatapb.ScramMechanism(m), Iterations: 4096, Salt: []byte(salt), StoredKey: key, ServerKey: key}}}
}

func recSecret() *metadatapb.Record {
	return &metadatapb.Record{Kind: &metadatapb.Record_ClusterSecret{ClusterSecret: &metadatapb.ClusterSecret{Secret: []byte("planted")}}}
}

func recQuota(user string, value *float64) *metadatapb.Record {
	return QuotaID{QuotaEntity{User: QuotaNamed(user), ClientID: QuotaDefault()}, QuotaRequestPercentage}.Record(value)
}

// security returns a record that changes an ACL, a quota or a credential.
func (g *generator) security(im *Image) *metadatapb.Record {
	name := rapid.SampledFrom([]string{"a", "ab"}).Draw(g.t, "name")
	switch k := rapid.IntRange(0, 3).Draw(g.t, "security"); {
	case k == 0:
		return recACL(testACL(name), im.ACLs().Has(testACL(name)))
	case k == 1:
		return recQuota(name, rapid.Ptr(rapid.Float64Range(1, 2), true).Draw(g.t, "quota"))
	case im.ClusterSecret().IsZero():
		return recSecret()
	}
	m, salts := rapid.SampledFrom(ScramMechanisms()).Draw(g.t, "mechanism"), []string{"", "x", "y"}
	if _, ok := im.ScramCredential(name, m); !ok {
		salts = salts[1:]
	}
	return recCredential(name, m, rapid.SampledFrom(salts).Draw(g.t, "salt"))
}

func TestSecurityRecords(t *testing.T) {
	apply := func(im *Image, records ...*metadatapb.Record) (_ *Image, err error) {
		d := im.Fork()
		for _, r := range records {
			err = errors.Join(err, d.Replay(0, r))
		}
		return d.Seal(0, 0), err
	}
	im, err := apply(Empty(), recFeature(FeatureMetadataVersion, 2), recACL(testACL("a"), false), recSecret(),
		recCredential("eve", ScramSHA256, "planted"), recQuota("eve", ptr(1.5)))
	var dump strings.Builder
	if err := errors.Join(err, im.WriteJSON(&dump)); err != nil {
		t.Fatal(err)
	}
	const want = `"acls":[{"resourceType":"TOPIC","resourceName":"a","patternType":"PREFIXED","principal":"User:eve","host":"*","operation":"READ","permission":"ALLOW"}],` +
		`"scramCredentials":[{"user":"eve","mechanism":"SCRAM-SHA-256","iterations":4096,"salt":"[hidden]","storedKey":"[hidden]","serverKey":"[hidden]"}],` +
		`"clientQuotas":[{"entity":{"user":"eve","client-id":null},"key":"request_percentage","value":1.5}]}` + "\n"
	if !strings.HasSuffix(dump.String(), want) {
		t.Errorf("dump %s", &dump)
	}
	for r := range im.Records() {
		if text := record.String(r); strings.Contains(text, "planted") {
			t.Errorf("a secret is printed: %s", text)
		}
	}

	for want, r := range map[string]*metadatapb.Record{
		"true false false": recACL(testACL("a"), true), "false true false": recCredential("eve", ScramSHA256, "other"), "false false true": recQuota("eve", nil),
	} {
		next, err := apply(im, r)
		if c := Diff(im, next); err != nil || fmt.Sprint(c.ACLs, c.Credentials, c.Quotas) != want || next.Fingerprint() == im.Fingerprint() {
			t.Errorf("%s: differences %+v, %v", record.String(r), c, err)
		}
	}

	redacted := recCredential("eve", ScramSHA256, "planted")
	record.Redact(redacted)
	for _, r := range []*metadatapb.Record{
		recACL(testACL("a"), false), recACL(testACL("b"), true), recACL(acl.Entry{}, false), recSecret(), redacted,
		recCredential("eve", ScramSHA512, ""), recCredential("eve", 3, "x"), recQuota("eve", ptr(math.NaN())), QuotaID{}.Record(nil),
	} {
		if _, err := apply(im, r); !errors.Is(err, ErrReplay) {
			t.Errorf("%s: %v, want ErrReplay", record.String(r), err)
		}
	}
}
