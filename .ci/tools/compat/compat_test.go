package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// writeTree writes files into a new directory. A line "-- PATH" begins a file.
func writeTree(t *testing.T, files string) string {
	t.Helper()
	dir := t.TempDir()
	for _, file := range strings.Split("\n-- go.mod\nmodule example.com/m\ngo 1.26\n"+files, "\n-- ")[1:] {
		name, content, _ := strings.Cut(file, "\n")
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(content+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// surfaceOf returns the Go API of a module with these files.
func surfaceOf(t *testing.T, version, files string) *surface {
	t.Helper()
	dir := writeTree(t, files)
	source, err := loadAPI(dir)
	if err != nil {
		t.Fatal(err)
	}
	s := &surface{version: version, source: source}
	if err := parseAPIs(dir, s); err != nil {
		t.Fatalf("%v\n%s", err, source)
	}
	return s
}

// edit is a change of a text, and the name of the incompatible change that it makes, if any.
type edit struct{ from, to, want string }

func (e edit) apply(t *testing.T, text string) string {
	t.Helper()
	if !strings.Contains(text, e.from) {
		t.Fatalf("the text does not contain %q", e.from)
	}
	return strings.ReplaceAll(text, e.from, e.to)
}

func (e edit) check(t *testing.T, got []change) {
	t.Helper()
	if e.want == "" && len(got) > 0 || e.want != "" && !slices.ContainsFunc(got, func(c change) bool { return c.name == e.want }) {
		t.Errorf("%q -> %q: got %v, want %q", e.from, e.to, got, e.want)
	}
}

const module = `
-- a/a.go
package a
import "example.com/m/internal/x"
const Limit = 10
const Ratio = 0.5
var Name string
type Point struct { X int; hidden int }
func (p *Point) Move(by int) {}
type Store interface { Get() int }
type Box[T any] struct { V T }
func (b Box[T]) Open() T { return b.V }
type Config struct { Env *x.Env }
func New(p Point) error { return nil }
-- b/b.go
package b
-- internal/x/x.go
package x
type Env struct { Dir string }
type Unused struct { A int }
type Moved struct { N int }
-- c/c.go
package c
import _ "example.com/m/internal/x"
type Moved struct { N int }
func Use(Moved) {}
-- fsm/image/image.go
package image
const MetadataVersion = 2
const SecurityMetadataVersion = 2
-- proto/v1/api.go
package v1
type ReaderClient interface { Read() }
`

func TestChangesOfTheGoAPI(t *testing.T) {
	old := surfaceOf(t, "old", module)
	const moved = "import _ \"example.com/m/internal/x\"\ntype Moved struct { N int }"
	for _, e := range []edit{
		{"-- b/b.go\npackage b\n", "", "b"},
		{"func New(", "func Make(", "a.New"},
		{"New(p Point)", "New(p *Point)", "a.New"},
		{"Limit = 10", "Limit = 11", "a.Limit"},
		{"Ratio = 0.5", "Ratio = 0.25", "a.Ratio"},
		{"Name string", "Name []byte", "a.Name"},
		{"X int", "Y int", "a.Point.X"},
		{"hidden int", "hidden []int", "a.Point"}, // no longer comparable
		{"Move(by int)", "Move(by int64)", "a.Point.Move"},
		{"Get() int", "Get() int; Put()", "a.Store.Put"},
		{"Open() T", "Take() T", "a.Box[T].Open"},
		{"Dir string", "Path string", "internal/x.Env.Dir"}, // an internal type that a.Config exposes
		{moved, "import \"example.com/m/internal/x\"\ntype Moved = x.Env", "c.Moved.N"},
		{"const MetadataVersion = 2", "const MetadataVersion = 1", "fsm/image.MetadataVersion"},
		{"SecurityMetadataVersion = 2", "SecurityMetadataVersion = 3", "fsm/image.SecurityMetadataVersion"},
		{"Read()", "Read(int)", "proto/v1.ReaderClient.Read"},

		{"X int", "X, Y int", ""},
		{"A int", "B int", ""},
		{moved, "import \"example.com/m/internal/x\"\ntype Moved = x.Moved", ""},
		{"const MetadataVersion = 2", "const MetadataVersion = 3", ""},
		{"Read()", "Read(); List()", ""},
	} {
		e.check(t, changes(old, surfaceOf(t, "new", e.apply(t, module))))
	}
}

const product = `
-- cmd/quorate/main.go
package main
const faultsPath = "/faults"
type plan struct { Topic string ` + "`json:\"topic\"`" + ` }
func main() {
	mux.HandleFunc("GET /topics/{topic}", f)
	mux.Handle("POST "+faultsPath, h)
	gauge("quorate_broker_state", os.Getenv("QUORATE_CONTROLLERS"))
	print(object{{"rare", 1}})
}
-- cmd/quorate/testdata/topic_list.txt
quorate
topic list -o json
----
exit 0
{"topics":[{"name":"a","partitions":1,"configs":{"retention.ms":"1"}}]}
-- docs/configuration.md
## Topics
| ` + "`retention.ms` (`log.retention.ms`)" + ` | 1 |
## Refused
| ` + "`flush.ms`" + ` | 2 |
`

func TestChangesOfNamesInTheTree(t *testing.T) {
	read := func(files string) names {
		n := names{}
		if err := n.addTree(writeTree(t, files)); err != nil {
			t.Fatal(err)
		}
		return n
	}
	old := parseNames(read(product).String())
	for _, e := range []edit{
		{"/topics/", "/topic/", "http GET /topics/{}"},
		{`"/faults"`, `"/fault"`, "http POST /faults"},
		{"POST ", "GET ", "http POST /faults"},
		{"broker_state", "state", "metric quorate_broker_state"},
		{"_CONTROLLERS", "_SERVERS", "variable QUORATE_CONTROLLERS"},
		{`"rare"`, `"seldom"`, "json in commands rare"},
		{`json:"topic"`, `json:"name"`, "json in files topic"},
		{`"name":`, `"topic":`, "json topic list .topics[].name(string)"},
		{`"partitions":1`, `"partitions":"1"`, "json topic list .topics[].partitions(number)"},
		{" (`log.retention.ms`)", "", "key known log.retention.ms"},
		{"## Topics", "## Without effect", "key used retention.ms"},
		{"## Topics", "## Refused", "key accepted retention.ms"},

		{"{topic}", "{name}", ""},
		{"POST ", "", ""},
		{`"retention.ms":`, `"segment.ms":`, ""},
		{`"name":`, `"id":1,"name":`, ""},
		{"## Refused\n", "", ""},
	} {
		e.check(t, old.missingIn(read(e.apply(t, product))))
	}
}

const help = `Available Commands:
  topic       Manage topics
---
Available Commands:
  list        List topics
---
Flags:
      --deleting   list deleted topics

Global Flags:
  -o, --output string   output format
`

func TestChangesOfCommands(t *testing.T) {
	read := func(help string) names {
		n := names{}
		pages := strings.Split(help, "---\n")
		if err := n.addCommands(func(args ...string) (string, error) { return pages[len(args)-1], nil }, nil); err != nil {
			t.Fatal(err)
		}
		return n
	}
	old := read(help)
	for _, e := range []edit{
		{"  list  ", "  ls  ", "command quorate topic list"},
		{"--deleting", "--deleted", "flag quorate topic list --deleting"},
		{"-o, ", "    ", "flag quorate topic list -o"},
		{"\nGlobal Flags:\n", "", ""},
		{"      --deleting", "  -d, --deleting", ""},
	} {
		e.check(t, old.missingIn(read(e.apply(t, help))))
	}
}

func TestOnlyOldChangesCanBeExceptions(t *testing.T) {
	version := func(version, constants string) *surface {
		return surfaceOf(t, version, "-- a/a.go\npackage a\nconst "+constants)
	}
	releases := []*surface{version(firstRelease, "A, B, C = 1, 1, 1"), version(secondRelease, "B, C = 1, 1")}
	withoutA, withoutB := releases[1], version("", "C = 1")
	for _, c := range []struct {
		current    *surface
		exceptions string
		want       []string
	}{
		{withoutA, "# a comment\n\na.A\n", nil},
		{withoutA, "", []string{"0.1.0: a.A: removed"}},
		{withoutA, "a.A\na.C", []string{"exceptions.txt: a.C is not needed: remove it"}},
		{withoutB, "a.A\na.B", []string{"0.2.0: a.B: removed", "exceptions.txt: a.B still worked in 0.2.0, so it cannot be an exception"}},
	} {
		if got := compare(releases, c.current, parseExceptions(c.exceptions)); !slices.Equal(got, c.want) {
			t.Errorf("exceptions %q: got %q, want %q", c.exceptions, got, c.want)
		}
	}
	if got := compare(releases[:1], releases[0], nil); len(got) != 1 {
		t.Errorf("without a baseline: got %q", got)
	}
}
