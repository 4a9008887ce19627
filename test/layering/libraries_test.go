package layering

import (
	"go/token"
	"strings"
	"testing"
)

// linked returns the packages of this module that a program links if it imports pkg, each with one of its importers.
func linked(t *testing.T, pkg string) map[string]string {
	importers := map[string]string{pkg: ""}
	for queue := []string{pkg}; len(queue) > 0; queue = queue[1:] {
		for _, f := range tree(t) {
			if f.test || f.pkg != queue[0] {
				continue
			}
			for _, imp := range f.imports() {
				to, ours := relative(imp)
				if _, seen := importers[to]; ours && !seen {
					importers[to], queue = f.path, append(queue, to)
				}
			}
		}
	}
	return importers
}

// Programs that embed a node or a test cluster link neither the console nor other code of the commands.
func TestLibrariesDoNotLinkTheCommands(t *testing.T) {
	for _, library := range []string{".", "test/quoratetest"} {
		packages := linked(t, library)
		if packages["quorum/raftnode"] == "" {
			t.Errorf("%s does not link Raft: %v", library, packages)
		}
		for pkg, importer := range packages {
			if strings.HasPrefix(pkg, "cmd/") {
				t.Errorf("%s links %s through %s", library, pkg, importer)
			}
		}
	}
}

func TestOnlyProgramsEndTheProcess(t *testing.T) {
	for _, f := range tree(t) {
		if f.test || f.ast.Name.Name == "main" || f.pkg == "test/cluster" { // it provides TestMain
			continue
		}
		for pkg, prefix := range map[string]string{"os": "Exit", "syscall": "Exit", "log": "Fatal"} {
			f.uses(pkg, func(name string, at token.Pos) {
				if strings.HasPrefix(name, prefix) {
					t.Errorf("%s: a library must not use %s.%s; return an error", f.position(at), pkg, name)
				}
			})
		}
	}
}
