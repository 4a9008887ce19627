package certs_test

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/security"
	"github.com/quorate/quorate/internal/security/certs"
)

func TestNodeOf(t *testing.T) {
	own, company := certs.Names{ClusterID: "c"}, certs.Names{ClusterID: "c", Broker: "DNS:kafka-{id}.example"}
	broker7 := security.Node{ID: 7, Broker: true}
	for _, c := range []struct {
		names   certs.Names
		has     string
		want    security.Node
		refused bool
	}{
		{names: own, has: "quorate://c/broker/7 spiffe://c/x localhost", want: broker7},
		{names: own, has: "quorate://c/broker/7 quorate://c/controller/8", refused: true},
		{names: own, has: "quorate://c/broker/7 quorate://d/broker/7", refused: true},
		{names: own, has: "quorate://C/broker/7", refused: true},
		{names: own, has: "quorate://c/broker/07", refused: true},
		{names: own, has: "quorate://c/broker/-1", refused: true},
		{names: own, has: "quorate://c/broker/4294967303", refused: true},
		{names: own, has: "quorate://c/broker/7?x", refused: true},
		{names: own, has: "quorate://c/broker/7/../../controller/1", refused: true},
		{has: "quorate://d/broker/7", want: broker7},
		{has: "quorate://d/broker/7 quorate://c/controller/7", refused: true},
		{names: company, has: "Kafka-7.example", want: broker7},
		{names: company, has: "kafka-7.example.org xkafka-7.example kafka-*.example *.example kafka-7 7.example"},
		{names: company, has: "kafka-7.example kafka-8.example", refused: true},
		{names: company, has: "quorate://c/broker/7", refused: true},
	} {
		certificate := &x509.Certificate{Subject: pkix.Name{CommonName: "kafka-7.example"}}
		for name := range strings.FieldsSeq(c.has) {
			if strings.Contains(name, ":") {
				certificate.URIs = append(certificate.URIs, must(url.Parse(name)))
			} else {
				certificate.DNSNames = append(certificate.DNSNames, name)
			}
		}
		if got, err := c.names.NodeOf(certificate); got != c.want || (err != nil) != c.refused {
			t.Errorf("%s: got %+v, %v", c.has, got, err)
		}
	}
}

// subject returns a subject with attributes in the stored order, given as TYPE=VALUE|TYPE=VALUE.
func subject(attributes string) []byte {
	types := map[string]asn1.ObjectIdentifier{"CN": {2, 5, 4, 3}, "O": {2, 5, 4, 10}, "OU": {2, 5, 4, 11}, "SERIAL": {2, 5, 4, 5}, "DC": {0, 9, 2342, 19200300, 100, 1, 25}}
	var sequence pkix.RDNSequence
	for a := range strings.SplitSeq(attributes, "|") {
		name, value, _ := strings.Cut(a, "=")
		sequence = append(sequence, pkix.RelativeDistinguishedNameSET{{Type: types[name], Value: value}})
	}
	return must(asn1.Marshal(sequence))
}

// The results without rules are those of Java's X500Principal.getName.
func TestPrincipal(t *testing.T) {
	const rules = `RULE:^CN=(.*?),OU=service$/$1_svc/U, RULE:CN=(.*?),O=(.*)/$1\/$2/L,RULE:CN=([^,]*)/$1/`
	for _, c := range []struct{ rules, stored, want string }{
		{"", "CN=alice|OU=dev|O=Example", "User:O=Example,OU=dev,CN=alice"},
		{"", "O=Example|OU=dev|CN=alice", "User:CN=alice,OU=dev,O=Example"},
		{"", "DC=org|SERIAL=42|CN=é", "User:CN=é,2.5.4.5=#13023432,DC=org"},
		{"", "CN=  eve,OU=a#b ", `User:CN=\ \ eve\,OU\=a\#b\ `},
		{"", "CN=a\nb", ""},
		{rules, "OU=service|CN=app", "User:APP_SVC"},
		{rules, "O=Example|CN=Alice", "User:alice/example"},
		{rules, "CN=*", ""},
		{rules, "OU=dev|CN=alice", ""},
		{rules + ",DEFAULT", "OU=dev|CN=alice", "User:CN=alice,OU=dev"},
	} {
		got, err := must(certs.ParseRules(c.rules)).Principal(&x509.Certificate{RawSubject: subject(c.stored)})
		if got != c.want || (err != nil) != (c.want == "") {
			t.Errorf("%q: got %q, %v; want %q", c.stored, got, err, c.want)
		}
	}
	for _, wrong := range []string{"default", "RULE:a/b", "RULE:a/b/X", "RULE:(/b/", "DEFAULT DEFAULT"} {
		if _, err := certs.ParseRules(wrong); err == nil {
			t.Errorf("the rules %q were accepted", wrong)
		}
	}
}

func FuzzPrincipal(f *testing.F) {
	f.Add("RULE:CN=(.*)/$1/L,DEFAULT", subject("O=Example|CN=alice"))
	f.Fuzz(func(t *testing.T, text string, subject []byte) {
		rules, _ := certs.ParseRules(text)
		if got, err := rules.Principal(&x509.Certificate{RawSubject: subject}); err == nil && security.CheckPrincipal(got) != nil {
			t.Errorf("invalid principal %q", got)
		}
	})
}

func TestAuthorityKeepsItsConstraints(t *testing.T) {
	created := must(certs.NewAuthority(certs.AuthorityRequest{Name: "ca", Now: time.Now(), LoopbackOnly: true}))
	ca := must(certs.ParseAuthority(created.CertificatePEM(), created.KeyPEM()))
	if uris := ca.Certificate.PermittedURIDomains; len(uris) > 0 {
		t.Errorf("the CA restricts URIs to %v, which rustls does not support", uris)
	}
	for _, c := range []struct{ cluster, hosts, want string }{
		{cluster, "localhost 127.0.0.2 ::1", ""}, {cluster, "example.com", "not permitted"}, {cluster, "192.0.2.1", "not permitted"},
	} {
		_, err := ca.Issue(certs.Request{ClusterID: c.cluster, Node: security.Node{Broker: true}, Hosts: strings.Fields(c.hosts), Now: time.Now()})
		wantError(t, c.cluster+" "+c.hosts, err, c.want)
	}
}
