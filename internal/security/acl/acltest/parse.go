package acltest

import (
	"strings"

	"github.com/quorate/quorate/internal/security/acl"
)

// Everything allows all operations on all resources.
const Everything = "allow all topic *; allow all group *; allow all transaction *; allow all cluster"

// Parse returns entries for a principal. Semicolons separate the entries, which have this form:
//
//	allow|deny OPERATION topic|group|transaction|cluster [NAME|PREFIX*] [for=PRINCIPAL] [from=HOST]
func Parse(principal, text string) (entries []acl.Entry) {
	for line := range strings.SplitSeq(text, ";") {
		words := strings.Fields(line)
		if len(words) == 0 {
			continue
		}
		e := acl.Entry{Name: acl.ClusterName, Pattern: acl.Literal, Principal: principal, Host: acl.Wildcard}
		e.Permission = map[string]acl.Permission{"allow": acl.Allow, "deny": acl.Deny}[words[0]]
		e.Operation, _ = acl.ParseOperation(words[1])
		e.Type = map[string]acl.ResourceType{"topic": acl.Topic, "group": acl.Group, "transaction": acl.TransactionalID, "cluster": acl.Cluster}[words[2]]
		for _, word := range words[3:] {
			switch key, value, _ := strings.Cut(word, "="); {
			case key == "for":
				e.Principal = value
			case key == "from":
				e.Host = value
			case word != acl.Wildcard && strings.HasSuffix(word, "*"):
				e.Name, e.Pattern = strings.TrimSuffix(word, "*"), acl.Prefixed
			default:
				e.Name = word
			}
		}
		if err := e.Check(); err != nil {
			panic(line + ": " + err.Error())
		}
		entries = append(entries, e)
	}
	return entries
}
