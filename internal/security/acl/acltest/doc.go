// Package acltest builds ACLs from short texts.
//
// # Purpose
//
// Tests of listeners need many small sets of entries, which are easier to compare as text.
//
// # Usage
//
//	entries := acltest.Parse("User:eve", "allow read topic shop-*; deny read topic shop-keys from=10.0.0.0/8")
//
// # Guarantees
//
// Parse panics if a text is invalid, so a typing error cannot turn into a missing entry.
//
// # Goroutines
//
// The package starts none.
package acltest
