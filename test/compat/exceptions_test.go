package compat

import (
	"os"
	"slices"
	"strings"
	"testing"
)

// exceptionCount may only decrease. `make compat` also refuses each exception that release 0.2.0 did not need.
const exceptionCount = 133

// entries returns the lines of a file that are not comments.
func entries(t *testing.T, path string) []string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return slices.DeleteFunc(strings.Split(string(text), "\n"), func(line string) bool { return line == "" || line[0] == '#' })
}

func TestExceptionsNeverGrow(t *testing.T) {
	if n := len(entries(t, "exceptions.txt")); n > exceptionCount {
		t.Errorf("exceptions.txt has %d names, the limit is %d: restore the name in the deprecated.go of its package", n, exceptionCount)
	} else if n < exceptionCount {
		t.Errorf("exceptions.txt has only %d names: lower exceptionCount", n)
	}
}

func TestExceptionsHaveReplacements(t *testing.T) {
	rows := entries(t, "../../docs/upgrading.md")
	for _, exception := range entries(t, "exceptions.txt") {
		pkg, name, _ := strings.Cut(exception, ".")
		if !slices.ContainsFunc(rows, func(row string) bool {
			cells := strings.Split(row, " | ")
			return len(cells) == 3 && cells[0] == "| `"+pkg+"`" && strings.Contains(cells[1], "`"+name+"`")
		}) {
			t.Errorf("docs/upgrading.md has no replacement for %s", exception)
		}
	}
}
