package acl_test

import (
	"net/netip"
	"testing"

	"github.com/quorate/quorate/internal/security/acl"
	"github.com/quorate/quorate/internal/security/acl/acltest"
)

const eve = "User:eve"

var (
	local      = netip.MustParseAddr("127.0.0.1")
	readSecret = acl.Action{Operation: acl.Read, Type: acl.Topic, Name: "secret"}
)

func setOf(text string) (s acl.Set) {
	for _, e := range acltest.Parse(eve, text) {
		s = s.With(e)
	}
	return s
}

// Each case lists the operations that eve may perform on the topic "secret". Kafka decides in the same way.
func TestAuthorize(t *testing.T) {
	const reads = "READ DESCRIBE "
	for entries, want := range map[string]string{
		"":                         "",
		"allow read topic secret":  reads,
		"allow read topic secret*": reads,
		"allow read topic sec*":    reads,
		"allow read topic *":       reads,
		"allow read topic **":      "", // the prefix "*"
		"allow read topic sec; allow read topic secrets*; allow read group secret; allow all cluster": "",

		"allow read topic secret; deny read topic s*":                "DESCRIBE ",
		"allow read topic sec*; deny read topic *":                   "DESCRIBE ",
		"allow read topic secret; deny read topic secret for=User:*": "DESCRIBE ",
		"allow read topic secret; deny describe topic secret":        "READ ",
		"allow all topic secret; deny all topic s*":                  "",

		"allow read topic secret for=User:*":    reads,
		"allow read topic secret for=user:eve":  "",
		"allow read topic secret for=User:Eve":  "",
		"allow read topic secret for=User:ev*":  "",
		"allow read topic secret for=User:ev":   "",
		"allow read topic secret for=Group:eve": "",

		"allow write topic secret":            "WRITE DESCRIBE ",
		"allow delete topic secret":           "DELETE DESCRIBE ",
		"allow alter topic secret":            "ALTER DESCRIBE ",
		"allow create topic secret":           "CREATE ",
		"allow describe-configs topic secret": "DESCRIBE_CONFIGS ",
		"allow alter-configs topic secret":    "DESCRIBE_CONFIGS ALTER_CONFIGS ",
		"allow all topic secret":              "READ WRITE CREATE DELETE ALTER DESCRIBE DESCRIBE_CONFIGS ALTER_CONFIGS ",
	} {
		got := ""
		for _, o := range acl.Topic.Operations() {
			if setOf(entries).Authorize(acl.Policy{}, eve, local, acl.Action{Operation: o, Type: acl.Topic, Name: "secret"}).Allowed {
				got += o.String() + " "
			}
		}
		if got != want {
			t.Errorf("%s: allowed are %q, want %q", entries, got, want)
		}
	}
}

func TestHosts(t *testing.T) {
	for _, c := range []struct {
		host, client   string
		allows, denies bool
	}{
		{"10.0.0.0/8", "127.0.0.1", false, false},
		{"localhost", "127.0.0.1", false, false},
		{"127.0.0.2", "127.0.0.1", false, false},
		{"::/0", "127.0.0.1", false, false},
		{"127.0.0.0/8", "127.0.0.1", true, true},
		{"127.0.0.1", "::ffff:127.0.0.1", true, true},
		{"::ffff:127.0.0.1", "127.0.0.1", true, true},
		{"::ffff:127.0.0.0/104", "127.0.0.1", true, true},
		{"0:0:0:0:0:0:0:1", "::1", true, true}, // as Java prints it
		{"fe80::/10", "fe80::1%eth0", true, true},
		{"*", "unknown", true, true},
		{"10.0.0.0/8", "unknown", false, true},
	} {
		client, _ := netip.ParseAddr(c.client)
		allows := setOf("allow read topic * from="+c.host).Authorize(acl.Policy{}, eve, client, readSecret).Allowed
		denies := !setOf("allow read topic *; deny read topic * from="+c.host).Authorize(acl.Policy{}, eve, client, readSecret).Allowed
		if allows != c.allows || denies != c.denies {
			t.Errorf("%+v: allows %v, denies %v", c, allows, denies)
		}
	}
}

func TestPolicy(t *testing.T) {
	for _, c := range []struct {
		policy        acl.Policy
		entries, rule string
		allowed       bool
	}{
		{acl.Policy{SuperUsers: []string{eve}}, "deny all topic *", "super user", true},
		{acl.Policy{SuperUsers: []string{acl.AllUsers}}, "deny all topic s*", `DENY ALL on TOPIC prefix "s" for User:eve from *`, false},
		{acl.Policy{AllowUnprotected: true}, "deny all topic s", "allow.everyone.if.no.acl.found", true},
		{acl.Policy{AllowUnprotected: true}, "allow write topic s* for=User:bob", "no entry", false},
	} {
		if d := setOf(c.entries).Authorize(c.policy, eve, local, readSecret); d.Allowed != c.allowed || d.Rule() != c.rule {
			t.Errorf("%+v: %v by %s", c, d.Allowed, d.Rule())
		}
	}
}

func TestAuthorizeAny(t *testing.T) {
	for entries, want := range map[string]bool{
		"allow read topic s":                                            false,
		"allow write topic s*; deny write topic se*":                    true,
		"allow write topic se*; deny write topic s*":                    false,
		"allow write topic s*; deny write topic s":                      true,
		"allow write topic s; deny write topic s":                       false,
		"allow all topic *; deny write topic s*":                        true,
		"allow write topic s; deny all topic * for=User:*":              false,
		"allow write topic s; allow write topic t; deny write topic s*": true,
		"allow write topic s from=127.0.0.0/8":                          true,
		"allow write topic s from=10.0.0.0/8":                           false,
		"allow write topic s; deny write topic s from=127.0.0.0/8":      false,
	} {
		if d := setOf(entries).AuthorizeAny(acl.Policy{}, eve, local, acl.Write, acl.Topic); d.Allowed != want {
			t.Errorf("%s: %v by %s", entries, d.Allowed, d.Rule())
		}
	}
}

func TestAuthorizeDoesNotAllocate(t *testing.T) {
	s := setOf("allow read topic s*; deny write topic *")
	if n := testing.AllocsPerRun(10, func() { s.Authorize(acl.Policy{}, eve, local, readSecret) }); n != 0 {
		t.Errorf("%v allocations", n)
	}
}
