package main

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// names holds everything except the Go API that users can name: commands, flags, JSON fields, configuration keys,
// environment variables, HTTP paths and metrics. The first word of a key is the kind, and the rest is the place. For
// example, the key "flag topic list" has the name "--deleting".
type names map[string]map[string]bool

// lineWidth is the length at which String continues the names of a key on a new line.
const lineWidth = 120

func (n names) add(key, name string) {
	if n[key] == nil {
		n[key] = map[string]bool{}
	}
	n[key][name] = true
}

// String returns lines of the form "KEY: NAME NAME".
func (n names) String() string {
	var b strings.Builder
	for _, key := range slices.Sorted(maps.Keys(n)) {
		line := ""
		for _, name := range slices.Sorted(maps.Keys(n[key])) {
			if line != "" && len(line)+len(name) > lineWidth {
				fmt.Fprintf(&b, "%s:%s\n", key, line)
				line = ""
			}
			line += " " + name
		}
		fmt.Fprintf(&b, "%s:%s\n", key, line)
	}
	return b.String()
}

// parseNames is the inverse of [names.String].
func parseNames(text string) names {
	n := names{}
	for line := range strings.Lines(text) {
		key, list, _ := strings.Cut(line, ": ")
		for name := range strings.FieldsSeq(list) {
			n.add(key, name)
		}
	}
	return n
}

// missingIn returns the names that other does not have.
func (n names) missingIn(other names) []change {
	var out []change
	for _, key := range slices.Sorted(maps.Keys(n)) {
		for _, name := range slices.Sorted(maps.Keys(n[key])) {
			if !other[key][name] {
				out = append(out, change{key + " " + name, "removed"})
			}
		}
	}
	return out
}

// summary returns the number of names of each kind.
func (n names) summary() string {
	counts := map[string]int{}
	for key, set := range n {
		counts[strings.Fields(key)[0]] += len(set)
	}
	var parts []string
	for _, kind := range slices.Sorted(maps.Keys(counts)) {
		parts = append(parts, fmt.Sprintf("%s %d", kind, counts[kind]))
	}
	return strings.Join(parts, ", ")
}
