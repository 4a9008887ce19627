package acl_test

import (
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/quorate/quorate/internal/security/acl"
)

// After any sequence of changes, a set and all its earlier versions decide like a loop over their entries.
func TestSetEqualsList(t *testing.T) { rapid.Check(t, setEqualsList) }

func FuzzSet(f *testing.F) { f.Fuzz(rapid.MakeFuzz(setEqualsList)) }

// names has many common prefixes, so that nodes of the index are split and merged.
var names = []string{"a", "ab", "abab", "abb", "abba", "b", "bab", "*", "*a"}

func one[T any](t *rapid.T, values ...T) T { return rapid.SampledFrom(values).Draw(t, "") }

func setEqualsList(t *rapid.T) {
	sets, lists := []acl.Set{{}}, [][]acl.Entry{nil}
	for i := range 30 {
		e := acl.Entry{
			Type: one(t, acl.Topic, acl.Topic, acl.Group), Name: one(t, names...), Pattern: one(t, acl.Literal, acl.Prefixed),
			Principal: one(t, eve, acl.AllUsers, "User:ev", "User:even"), Host: one(t, "*", "127.0.0.0/8", "10.0.0.1"),
			Operation: one(t, acl.Read, acl.Describe, acl.All), Permission: one(t, acl.Allow, acl.Deny),
		}
		if len(lists[i]) > 0 && one(t, false, true) {
			e = one(t, lists[i]...)
		}
		set, list := sets[i].Without(e), slices.DeleteFunc(slices.Clone(lists[i]), func(o acl.Entry) bool { return o == e })
		if one(t, true, false, true) {
			set, list = sets[i].With(e), append(list, e)
		}
		slices.SortFunc(list, acl.Entry.Compare)
		sets, lists = append(sets, set), append(lists, list)
	}
	policy := acl.Policy{AllowUnprotected: one(t, false, true)}
	for i, set := range sets {
		list, earlier := lists[i], max(i-2, 0)
		if got := slices.Collect(set.All()); !slices.Equal(got, list) || set.Len() != len(list) || set.Equal(sets[earlier]) != slices.Equal(list, lists[earlier]) {
			t.Fatalf("the set has %v, want %v", got, list)
		}
		f := acl.Everything()
		f.Principal, f.Name, f.Pattern = one(t, new(eve), nil), one(t, new("ab"), nil), one(t, acl.Match, acl.AnyPattern, acl.Literal)
		if got := slices.Collect(set.Matching(f)); !slices.Equal(got, slices.DeleteFunc(slices.Clone(list), func(e acl.Entry) bool { return !f.Matches(e) })) {
			t.Fatalf("%+v selects %v of %v", f, got, list)
		}
		checkDecisions(t, set, list, policy, one(t, acl.Read, acl.Describe))
	}
}

func checkDecisions(t *rapid.T, set acl.Set, list []acl.Entry, policy acl.Policy, o acl.Operation) {
	some := false
	for _, known := range append([]string{"c"}, names...) {
		for _, name := range []string{known, known + "x"} { // every other name gets the decision of one of these
			want := naive(list, policy, o, name)
			if d := set.Authorize(policy, eve, local, acl.Action{Operation: o, Type: acl.Topic, Name: name}); d.Allowed != want {
				t.Fatalf("%v on %q is %v by %s in %v", o, name, d.Allowed, d.Rule(), list)
			}
			some = some || want
		}
	}
	if d := set.AuthorizeAny(policy, eve, local, o, acl.Topic); d.Allowed != some {
		t.Fatalf("%v on any topic is %v by %s in %v", o, d.Allowed, d.Rule(), list)
	}
}

// naive decides about an operation of eve on a topic without an index.
func naive(list []acl.Entry, policy acl.Policy, o acl.Operation, name string) bool {
	allowed, protected := false, false
	for _, e := range list {
		fits := e.Name == name || e.Pattern == acl.Literal && e.Name == "*" || e.Pattern == acl.Prefixed && strings.HasPrefix(name, e.Name)
		if e.Type != acl.Topic || !fits {
			continue
		}
		protected = true
		switch same := e.Operation == o || e.Operation == acl.All; {
		case e.Principal != eve && e.Principal != "User:*", e.Host == "10.0.0.1":
		case e.Permission == acl.Allow:
			allowed = allowed || same || e.Operation == acl.Read && o == acl.Describe
		case same:
			return false
		}
	}
	return allowed || policy.AllowUnprotected && !protected
}
