package acl

import (
	"iter"
	"net/netip"
	"slices"
)

// Set is an immutable set of entries. The zero Set is empty. [Set.With] and [Set.Without] return sets that share most
// of their memory with the original. If two sets are equal under ==, they have the same entries.
type Set struct {
	types *[TransactionalID + 1]index
	n     int
}

// index holds the entries of one resource type.
type index struct {
	// principals contains the entries by principal, then by resource name.
	principals *radix[radix[rules]]
	// literals and prefixes count the entries of all principals by resource name.
	literals, prefixes *radix[int]
}

// rules holds the entries with the same resource type, principal and name, in the order of [Entry.Compare].
type rules []*rule

// rule is an entry with its parsed host.
type rule struct {
	Entry
	hosts netip.Prefix
}

// Len returns the number of entries.
func (s Set) Len() int { return s.n }

// Has reports whether the set contains the entry.
func (s Set) Has(e Entry) bool {
	_, _, found := s.find(e)
	return found
}

// Equal reports whether two sets have the same entries.
func (s Set) Equal(o Set) bool {
	if s == o || s.n != o.n {
		return s == o
	}
	for e := range s.All() {
		if !o.Has(e) {
			return false
		}
	}
	return true
}

// With returns the set with the entry. It panics unless [Entry.Concrete] reports true.
func (s Set) With(e Entry) Set {
	if !e.Concrete() {
		panic("acl: entry is not concrete: " + e.String())
	}
	list, i, found := s.find(e)
	if found {
		return s
	}
	return s.replace(e, inserted(list, i, &rule{e, HostRange(e.Host)}), +1)
}

// Without returns the set without the entry.
func (s Set) Without(e Entry) Set {
	list, i, found := s.find(e)
	if !found {
		return s
	}
	return s.replace(e, removed(list, i), -1)
}

// All returns all entries in the order of [Entry.Compare].
func (s Set) All() iter.Seq[Entry] { return s.Matching(Everything()) }

// Matching returns the entries that a filter selects, in the order of [Entry.Compare].
func (s Set) Matching(f Filter) iter.Seq[Entry] {
	return func(yield func(Entry) bool) {
		for e := range s.Candidates(f) {
			if f.Matches(e) && !yield(e) {
				return
			}
		}
	}
}

// Candidates returns the entries that [Set.Matching] compares with the filter, for callers that limit this work. The
// index excludes other entries only if the filter has a principal.
func (s Set) Candidates(f Filter) iter.Seq[Entry] {
	name := f.Name
	if f.Pattern == Match || f.Principal == nil {
		name = nil
	}
	return func(yield func(Entry) bool) {
		for t := Topic; t <= TransactionalID; t++ {
			for names := range selected(s.index(t).principals, f.Principal) {
				for list := range selected(names, name) {
					for _, r := range *list {
						if !yield(r.Entry) {
							return
						}
					}
				}
			}
		}
	}
}

// selected returns the value of a key, or all values if the key is nil.
func selected[V any](tree *radix[V], key *string) iter.Seq[*V] {
	if key == nil {
		return tree.values
	}
	return func(yield func(*V) bool) {
		if v := tree.get(*key); v != nil {
			yield(v)
		}
	}
}

func (s Set) index(t ResourceType) index {
	if s.types == nil || !t.concrete() {
		return index{}
	}
	return s.types[t]
}

// find returns the list to which an entry belongs, and the position that the entry has or would have in it.
func (s Set) find(e Entry) (list rules, i int, found bool) {
	if stored := s.index(e.Type).principals.get(e.Principal).get(e.Name); stored != nil {
		list = *stored
	}
	i, found = slices.BinarySearchFunc(list, e, (*rule).Compare)
	return list, i, found
}

// replace returns the set with a new list for the entry e. change is +1 if e was added to the list, and -1 if e was
// removed from it.
func (s Set) replace(e Entry, list rules, change int) Set {
	types := new([TransactionalID + 1]index)
	if s.types != nil {
		*types = *s.types
	}
	x, stored := &types[e.Type], &list
	if len(list) == 0 {
		stored = nil
	}
	x.principals = x.principals.with(e.Principal, x.principals.get(e.Principal).with(e.Name, stored))
	if e.Pattern == Prefixed {
		x.prefixes = addCount(x.prefixes, e.Name, change)
	} else {
		x.literals = addCount(x.literals, e.Name, change)
	}
	return Set{types, s.n + change}
}

func addCount(counts *radix[int], name string, n int) *radix[int] {
	if old := counts.get(name); old != nil {
		n += *old
	}
	if n == 0 {
		return counts.with(name, nil)
	}
	return counts.with(name, &n)
}
