package main

import (
	"flag"
	"os"
	"strings"
	"testing"
)

var rewrite = flag.Bool("rewrite", false, "add the new exported names to test/compat/api.txt")

const listHeader = `# The exported Go names. make compat fails if one disappears, and make rewrite adds new ones.
# Words after a name are types that other modules cannot name. No line may get such a type.
`

// No name of the checked-in list disappears, and no new name has a type that other modules cannot name.
func TestExportedAPI(t *testing.T) {
	const tree, path = "../../..", "../../../test/compat/api.txt"
	list, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	s := new(surface)
	if s.source, err = loadAPI(tree); err != nil {
		t.Fatal(err)
	}
	if err := parseAPIs(tree, s); err != nil {
		t.Fatal(err)
	}
	current := exportedOf(s.api)
	for _, problem := range current.problems(parseExported(string(list))) {
		t.Error(problem)
	}
	if *rewrite && !t.Failed() {
		if err := os.WriteFile(path, []byte(listHeader+current.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

func TestProblemsOfExportedNames(t *testing.T) {
	const module = `-- internal/x/x.go
package x
type Old struct{}
type Store struct{}
type Key int
func (*Store) Get() int { return 0 }
-- a/a.go
package a
import "example.com/m/internal/x"
type private struct{ Promoted int }
type Config struct { private; Old x.Old; Size int }
type Store = x.Store
func New(*x.Store) {}`
	list := parseExported(exportedOf(surfaceOf(t, "", module).api).String())
	for _, e := range []edit{
		{"Size int", "Size int; More []*x.Store", ""},
		{"Size int", "Size int; More x.Old", "a.Config.More uses internal/x.Old"},
		{"Size int", "Size func(map[x.Key]int)", "a.Config.Size uses internal/x.Key"},
		{"; Size int", "", "a.Config.Size has disappeared"},
		{"Promoted int", "Promoted chan x.Key", "a.Config.Promoted uses internal/x.Key"},
		{"Get() int", "Get() Key", "a.Store.Get uses internal/x.Key"},
		{"func New(", "func Open() (p private) { return }\nfunc New(", "a.Open uses a.private"},
	} {
		got := strings.Join(exportedOf(surfaceOf(t, "", e.apply(t, module)).api).problems(list), "\n")
		if (got == "") != (e.want == "") || !strings.HasPrefix(got, e.want) {
			t.Errorf("%q -> %q: got %q, want %q", e.from, e.to, got, e.want)
		}
	}
	if strict := (exported{"quorum.Config.TLS": {"internal/x.Old"}}); len(strict.problems(strict)) != 1 {
		t.Error("the list permits an internal type in the package of a role")
	}
}
