package layering

import (
	"go/ast"
	"go/token"
	"slices"
	"strings"
	"sync"
	"testing"
)

// parsed returns all Go files of the repository. They are read once for all tests.
var parsed = sync.OnceValues(func() ([]*sourceFile, error) {
	dir, err := root()
	if err != nil {
		return nil, err
	}
	return load(dir)
})

func tree(t *testing.T) []*sourceFile {
	t.Helper()
	files, err := parsed()
	if err != nil {
		t.Fatal(err)
	}
	if len(files) == 0 {
		t.Fatal("no Go files found")
	}
	return files
}

func TestImportsPointDown(t *testing.T) {
	for _, f := range tree(t) {
		if forTests(f.pkg) {
			continue
		}
		from, ok := bandOf(f.pkg)
		if !ok {
			t.Errorf("%s: package %s is not in the table of bands (test/layering/bands.go)", f.path, f.pkg)
			continue
		}
		for _, imp := range f.imports() {
			checkImport(t, f, from, imp)
		}
	}
}

func checkImport(t *testing.T, f *sourceFile, from band, imp string) {
	for mod, allowed := range homes {
		if (imp == mod || strings.HasPrefix(imp, mod+"/")) && !f.test && !within(f.pkg, allowed) {
			t.Errorf("%s: %s may not import %s; only %s may", f.path, f.pkg, imp, strings.Join(allowed, ", "))
		}
	}
	to, ours := relative(imp)
	if !ours || to == f.pkg {
		return
	}
	if forTests(to) {
		if !f.test {
			t.Errorf("%s: %s imports %s, which is for tests only", f.path, f.pkg, to)
		}
		return
	}
	if external := f.test && strings.HasSuffix(f.ast.Name.Name, "_test"); external && from.level >= 30 {
		return // an external test may import packages of a higher level
	}
	target, ok := bandOf(to)
	if !ok {
		t.Errorf("%s: imports %s, which is not in the table of bands", f.path, to)
		return
	}
	if !mayImport(from, target) {
		t.Errorf("%s: %s (level %d) may not import %s (level %d): a package may import only lower levels, and only its own side",
			f.path, f.pkg, from.level, to, target.level)
	}
}

func within(pkg string, homes []string) bool {
	return slices.ContainsFunc(homes, func(h string) bool { return pkg == h || strings.HasPrefix(pkg, h+"/") })
}

// TestMayImport checks mayImport with permitted and forbidden imports.
func TestMayImport(t *testing.T) {
	for _, c := range []struct {
		from, to string
		want     bool
	}{
		{"quorum", "quorum/controller", true},
		{"quorum", "fsm", true},
		{"fsm", "quorum/controller", true}, // by level; TestFSMDoesNotDecide forbids it
		{"quorum", "broker", false},
		{"broker", "quorum", false},
		{"broker", "fsm", false},
		{"broker", "internal/client", true},
		{"alterpartition", "internal/client", true},
		{"fsm/image", "fsm", false},
		{"internal/client", "fsm", false},
		{"quorum/controller", "quorum/raftnode", false},
		{"cmd/quorate", "broker", true},
	} {
		from, _ := bandOf(c.from)
		to, _ := bandOf(c.to)
		if got := mayImport(from, to); got != c.want {
			t.Errorf("mayImport(%s, %s) = %v", c.from, c.to, got)
		}
	}
}

func TestFSMDoesNotDecide(t *testing.T) {
	for _, f := range tree(t) {
		if f.test || f.pkg != "fsm" && !strings.HasPrefix(f.pkg, "fsm/") {
			continue
		}
		if slices.Contains(f.imports(), module+"quorum/controller") {
			t.Errorf("%s: fsm may not import quorum/controller, because it only applies decisions", f.path)
		}
	}
}

func TestPurePackages(t *testing.T) {
	for _, f := range tree(t) {
		if f.test || f.generated || !slices.Contains(purePackages, f.pkg) {
			continue
		}
		for _, imp := range f.imports() {
			if impureImports[imp] {
				t.Errorf("%s: %s is pure and may not import %s", f.path, f.pkg, imp)
			}
		}
		f.uses("time", func(name string, at token.Pos) {
			if clockReads[name] {
				t.Errorf("%s: %s is pure and may not use time.%s; take the time as an argument", f.position(at), f.pkg, name)
			}
		})
		f.uses("math/rand/v2", func(name string, at token.Pos) {
			if !randomSources[name] {
				t.Errorf("%s: %s is pure and may not use the global random source (rand.%s); take a source as an argument", f.position(at), f.pkg, name)
			}
		})
		ast.Inspect(f.ast, func(n ast.Node) bool {
			if g, ok := n.(*ast.GoStmt); ok {
				t.Errorf("%s: %s is pure and may not start a goroutine", f.position(g.Pos()), f.pkg)
			}
			return true
		})
	}
}

func TestOutsideOnlyThroughEnv(t *testing.T) {
	for _, f := range tree(t) {
		if f.test || f.generated || forTests(f.pkg) || freeOfEnv[f.pkg] {
			continue
		}
		for pkg, names := range outside {
			f.uses(pkg, func(name string, at token.Pos) {
				if names[name] {
					t.Errorf("%s: use env.Env instead of %s.%s", f.position(at), pkg, name)
				}
			})
		}
	}
}

// Only package certs verifies the certificates of peers, so that no listener or dialer can omit one of its checks.
func TestOnlyCertsVerifiesCertificates(t *testing.T) {
	for _, f := range tree(t) {
		if f.test || f.path == "internal/security/certs/handshake.go" {
			continue
		}
		ast.Inspect(f.ast, func(n ast.Node) bool {
			if id, ok := n.(*ast.Ident); ok && (id.Name == "InsecureSkipVerify" || id.Name == "ClientCAs") {
				t.Errorf("%s: %s is used; do the handshake with a certs.Store", f.position(id.Pos()), id.Name)
			}
			return true
		})
	}
}
