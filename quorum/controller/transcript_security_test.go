package controller_test

import (
	"bytes"
	"fmt"
	"strconv"
	"strings"

	"github.com/quorate/quorate/fsm/image"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
	"github.com/quorate/quorate/quorum/controller"
)

// security runs the commands for ACLs, users and quotas. Each line of the input is one item of the request.
func (s *script) security() string {
	dryRun := s.has("validate-only")
	switch s.d.Cmd {
	case "create-acls":
		d, err := controller.CreateAcls(s.h.view(), &controllerpb.CreateAclsRequest{Acls: eachLine(s, parseACL), ValidateOnly: dryRun})
		return carryOut(s.h, d, err) + s.wouldWrite(d.Response.GetRecords()) + itemLines(d.Response.GetResults())
	case "delete-acls":
		d, err := controller.DeleteAcls(s.h.view(), &controllerpb.DeleteAclsRequest{Filters: eachLine(s, parseFilter), ValidateOnly: dryRun})
		out := carryOut(s.h, d, err) + s.wouldWrite(d.Response.GetRecords()) + itemLines(d.Response.GetResults())
		for i, r := range d.Response.GetResults() {
			for _, a := range r.GetAcls() {
				out += fmt.Sprintf("item %d selected %v\n", i+1, image.ACLOf(a))
			}
		}
		return out
	case "alter-users":
		d, err := controller.AlterUserScramCredentials(s.h.view(), &controllerpb.AlterUserScramCredentialsRequest{Users: eachLine(s, parseUser), ValidateOnly: dryRun})
		return carryOut(s.h, d, err) + s.wouldWrite(d.Response.GetRecords()) + itemLines(d.Response.GetResults()) + fmt.Sprintf("users: %d\n", s.h.image.UserCount())
	}
	d, err := controller.AlterClientQuotas(s.h.view(), &controllerpb.AlterClientQuotasRequest{Entities: eachLine(s, parseQuotas), ValidateOnly: dryRun})
	return carryOut(s.h, d, err) + s.wouldWrite(d.Response.GetRecords()) + itemLines(d.Response.GetResults())
}

func eachLine[T any](s *script, parse func(string) T) (items []T) {
	for line := range strings.Lines(s.d.Input) {
		items = append(items, parse(line))
	}
	return items
}

func itemLines[R interface{ GetError() *controllerpb.Error }](results []R) (out string) {
	for i, r := range results {
		text := "ok"
		if e := r.GetError(); e != nil {
			text = e.GetCode().KafkaName() + ": " + e.GetMessage()
		}
		out += fmt.Sprintf("item %d → %s\n", i+1, text)
	}
	return out
}

// unusualName replaces the words for names that a transcript cannot contain.
var unusualName = strings.NewReplacer("EMPTY", "", "LONG", strings.Repeat("x", 250), "NEWLINE", "\n").Replace

// parseFilter reads: PERMISSION OPERATION TYPE PATTERN NAME PRINCIPAL HOST. A dash is an absent string.
func parseFilter(line string) *controllerpb.AclFilter {
	f := strings.Fields(line)
	enum := func(values map[string]int32, prefix, word string) int32 {
		if n, err := strconv.Atoi(word); err == nil {
			return int32(n)
		}
		return values[prefix+strings.ToUpper(word)]
	}
	text := func(word string) *string {
		if word == "-" {
			return nil
		}
		return new(unusualName(word))
	}
	return &controllerpb.AclFilter{
		Permission:   metadatapb.AclPermission(enum(metadatapb.AclPermission_value, "ACL_PERMISSION_", f[0])),
		Operation:    metadatapb.AclOperation(enum(metadatapb.AclOperation_value, "ACL_OPERATION_", f[1])),
		ResourceType: metadatapb.AclResourceType(enum(metadatapb.AclResourceType_value, "ACL_RESOURCE_TYPE_", f[2])),
		PatternType:  metadatapb.AclPatternType(enum(metadatapb.AclPatternType_value, "ACL_PATTERN_TYPE_", f[3])),
		ResourceName: text(f[4]), Principal: text(f[5]), Host: text(f[6]),
	}
}

func parseACL(line string) *metadatapb.Acl {
	f := parseFilter(line)
	return &metadatapb.Acl{Permission: f.Permission, Operation: f.Operation, ResourceType: f.ResourceType, PatternType: f.PatternType,
		ResourceName: f.GetResourceName(), Principal: f.GetPrincipal(), Host: f.GetHost()}
}

// parseUser reads a name, then set=MECHANISM, delete=MECHANISM, replace and new. The words iterations=N, salt=BYTES and
// password=BYTES change the last password.
func parseUser(line string) *controllerpb.UserChange {
	f := strings.Fields(line)
	u := &controllerpb.UserChange{User: unusualName(f[0])}
	var p *controllerpb.ScramPassword
	for _, word := range f[1:] {
		key, value, _ := strings.Cut(word, "=")
		n, _ := strconv.Atoi(value)
		switch key {
		case "set":
			p = &controllerpb.ScramPassword{Mechanism: metadatapb.ScramMechanism(n), Iterations: 4096, Salt: []byte("the salt"), SaltedPassword: make([]byte, 32*n)}
			u.Passwords = append(u.Passwords, p)
		case "iterations":
			p.Iterations = int32(n)
		case "salt":
			p.Salt = bytes.Repeat([]byte{1}, n)
		case "password":
			p.SaltedPassword = bytes.Repeat([]byte{1}, n)
		case "delete":
			u.Deletions = append(u.Deletions, metadatapb.ScramMechanism(n))
		}
		u.Replace, u.MustBeNew = u.Replace || key == "replace", u.MustBeNew || key == "new"
	}
	return u
}

// parseQuotas reads: TYPE[=NAME]... | KEY[=VALUE]...
func parseQuotas(line string) *controllerpb.QuotaEntityChange {
	entity, changes, _ := strings.Cut(line, "|")
	c := &controllerpb.QuotaEntityChange{}
	for i, word := range strings.Fields(entity) {
		kind, name, named := strings.Cut(word, "=")
		if c.Entity = append(c.Entity, &metadatapb.QuotaEntityPart{Type: kind}); named {
			c.Entity[i].Name = new(unusualName(name))
		}
	}
	for i, word := range strings.Fields(changes) {
		key, text, _ := strings.Cut(word, "=")
		c.Changes = append(c.Changes, &controllerpb.QuotaChange{Key: key})
		if value, err := strconv.ParseFloat(text, 64); err == nil {
			c.Changes[i].Value = &value
		}
	}
	return c
}

func fuzzedSecurity() []fuzzed {
	return []fuzzed{
		fuzzedAPI("CreateAcls", controller.CreateAcls, &controllerpb.CreateAclsRequest{Acls: []*metadatapb.Acl{
			parseACL("allow read topic prefixed a User:eve 10.0.0.0/8"), parseACL("deny all group literal * User:* *")}}),
		fuzzedAPI("DeleteAcls", controller.DeleteAcls, &controllerpb.DeleteAclsRequest{Filters: []*controllerpb.AclFilter{
			parseFilter("any any any any - - -"), parseFilter("allow read topic match healthy User:eve *")}}),
		fuzzedAPI("AlterUserScramCredentials", controller.AlterUserScramCredentials, &controllerpb.AlterUserScramCredentialsRequest{Users: []*controllerpb.UserChange{
			parseUser("alice set=1 set=2 new"), parseUser("bob delete=1"), parseUser("eve set=2 replace")}}),
		fuzzedAPI("AlterClientQuotas", controller.AlterClientQuotas, &controllerpb.AlterClientQuotasRequest{Entities: []*controllerpb.QuotaEntityChange{
			parseQuotas("user=eve client-id | producer_byte_rate=5 request_percentage"), parseQuotas("ip=::1 | connection_creation_rate=2")}}),
	}
}
