package acl

import (
	"slices"
	"strings"
)

// radix is a node of an immutable radix tree that maps strings to values. The nil pointer is the empty tree. A change
// copies the nodes on the path to the key and shares all others.
type radix[V any] struct {
	edge   string // the part of the key between the parent and this node
	value  *V     // nil if no key ends here
	labels []byte // the first byte of each child's edge, in ascending order
	kids   []*radix[V]
}

// get returns the value of a key, or nil.
func (n *radix[V]) get(key string) *V {
	for ; n != nil && strings.HasPrefix(key, n.edge); n = n.child(key) {
		if key = key[len(n.edge):]; key == "" {
			return n.value
		}
	}
	return nil
}

// child returns the child below which the rest of a key can be, or nil.
func (n *radix[V]) child(rest string) *radix[V] {
	if rest != "" {
		if i := slices.Index(n.labels, rest[0]); i >= 0 {
			return n.kids[i]
		}
	}
	return nil
}

// prefixes visits the values of all prefixes of key, including key itself, from the shortest to the longest.
func (n *radix[V]) prefixes(key string, visit func(*V)) {
	for ; n != nil && strings.HasPrefix(key, n.edge); n = n.child(key) {
		if key = key[len(n.edge):]; n.value != nil {
			visit(n.value)
		}
	}
}

// values yields all values in the order of their keys.
func (n *radix[V]) values(yield func(*V) bool) { n.walk(yield) }

func (n *radix[V]) walk(yield func(*V) bool) bool {
	if n == nil {
		return true
	}
	if n.value != nil && !yield(n.value) {
		return false
	}
	for _, kid := range n.kids {
		if !kid.walk(yield) {
			return false
		}
	}
	return true
}

// with returns a tree in which the key has the value. A nil value removes the key.
func (n *radix[V]) with(key string, value *V) *radix[V] {
	if n == nil {
		return (&radix[V]{edge: key, value: value}).compact()
	}
	common := 0
	for common < min(len(key), len(n.edge)) && key[common] == n.edge[common] {
		common++
	}
	c := *n
	if common < len(n.edge) { // split the edge
		lower := *n
		lower.edge = n.edge[common:]
		c = radix[V]{edge: n.edge[:common], labels: []byte{lower.edge[0]}, kids: []*radix[V]{&lower}}
	}
	if rest := key[common:]; rest == "" {
		c.value = value
	} else {
		c.setChild(rest[0], c.child(rest).with(rest, value))
	}
	return c.compact()
}

// setChild adds or replaces a child, or removes it if kid is nil. It copies the slices, which other nodes share.
func (n *radix[V]) setChild(label byte, kid *radix[V]) {
	switch i, found := slices.BinarySearch(n.labels, label); {
	case found && kid != nil:
		n.kids = slices.Clone(n.kids)
		n.kids[i] = kid
	case found:
		n.labels, n.kids = removed(n.labels, i), removed(n.kids, i)
	case kid != nil:
		n.labels, n.kids = inserted(n.labels, i, label), inserted(n.kids, i, kid)
	}
}

// compact drops a node without a value and without children, and merges a node without a value into its only child.
func (n *radix[V]) compact() *radix[V] {
	switch {
	case n.value != nil || len(n.kids) > 1:
		return n
	case len(n.kids) == 0:
		return nil
	}
	merged := *n.kids[0]
	merged.edge = n.edge + merged.edge
	return &merged
}

// inserted returns a copy of s with v at index i.
func inserted[T any](s []T, i int, v T) []T { return slices.Concat(s[:i], []T{v}, s[i:]) }

// removed returns a copy of s without the element at index i.
func removed[T any](s []T, i int) []T { return slices.Concat(s[:i], s[i+1:]) }
