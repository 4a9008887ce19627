package security

import (
	"net"
	"net/netip"
	"strings"
	"testing"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/security/acl"
	"github.com/quorate/quorate/internal/security/acl/acltest"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// imageWith returns an image with ACLs for eve.
func imageWith(t *testing.T, acls string) *image.Image {
	d, offset := image.Empty().Fork(), image.NoOffset
	for _, e := range acltest.Parse(eve.Principal, acls) {
		offset++
		if err := d.Replay(offset, &metadatapb.Record{Kind: &metadatapb.Record_Acl{Acl: image.ACLRecord(e)}}); err != nil {
			t.Fatal(err)
		}
	}
	return d.Seal(offset, 0)
}

func TestAccessFailsClosed(t *testing.T) {
	a := NewAuthorizer(acl.Policy{SuperUsers: []string{"User:admin"}, AllowUnprotected: true}, nil)
	im, admin := imageWith(t, "allow read topic t"), Caller{Principal: "User:admin"}
	for _, c := range []struct {
		name    string
		err     error
		allowed bool
	}{
		{"unprotected cluster", a.Admit(im, eve, "ElectLeaders"), true},
		{"no image", a.Admit(nil, eve, "ElectLeaders"), false},
		{"empty image", a.Admit(image.Empty(), eve, "ElectLeaders"), false},
		{"super user without an image", a.Admit(nil, admin, "ElectLeaders"), true},
		{"no row", a.Admit(im, admin, "Unknown"), false},
		{"no row and no authorizer", (*Authorizer)(nil).Admit(im, admin, "Unknown"), false},
		{"node without the role", a.Admit(im, Caller{Node: Node{Broker: true}}, "ElectLeaders"), false},
		{"type in the row", a.Access(im, eve, "Fetch").Check(acl.Topic, "t"), true},
		{"type not in the row", a.Access(im, eve, "Fetch").Check(acl.Group, "t"), false},
	} {
		if (c.err == nil) != c.allowed {
			t.Errorf("%s: %v", c.name, c.err)
		}
	}
}

// The audit log has the deciding rule of refusals and administrative requests, but no allowed reads.
func TestAccessIsAudited(t *testing.T) {
	audit, lines := recordAudit(t)
	a, im := NewAuthorizer(acl.Policy{}, audit), imageWith(t, "allow all topic t; deny write topic *")
	for _, request := range []string{"Fetch", "Produce", "DeleteRecords"} {
		_ = a.Access(im, eve, request).Check(acl.Topic, "t")
	}
	if l := *lines; len(l) != 2 || l[0].Result != "refused" || !strings.HasPrefix(l[0].Rule, "DENY WRITE") ||
		l[1].Result != "allowed" || !strings.HasPrefix(l[1].Rule, "ALLOW ALL") {
		t.Errorf("%+v", l)
	}
}

func TestAddressOf(t *testing.T) {
	for peer, want := range map[string]string{"[::ffff:127.0.0.1]:1": "127.0.0.1", "[fe80::1%eth0]:1": "fe80::1", "10.0.0.1:1": "10.0.0.1"} {
		if got := AddressOf(net.TCPAddrFromAddrPort(netip.MustParseAddrPort(peer))); got != netip.MustParseAddr(want) {
			t.Errorf("%s: %v, want %s", peer, got, want)
		}
	}
}

func TestCheckPrincipal(t *testing.T) {
	longest := UserPrefix + strings.Repeat("a", NameBytesMax)
	for principal, valid := range map[string]bool{
		"User:CN=a,O=b": true, longest: true, longest + "a": false,
		"User:*": false, "User:": false, "user:a": false, "a": false, "User:a\nb": false, "User:\xff": false,
	} {
		if err := CheckPrincipal(principal); (err == nil) != valid {
			t.Errorf("%q: %v", principal, err)
		}
	}
}
