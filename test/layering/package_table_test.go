package layering

import (
	"cmp"
	"flag"
	"fmt"
	"go/doc"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var rewrite = flag.Bool("rewrite", false, "write the table of packages into docs/architecture.md")

var (
	packageTable = regexp.MustCompile(`(?m)^\| package \|.*\n(\|.*\n)+`)
	// subject matches the words with which a package comment begins.
	subject = regexp.MustCompile(`^(Package|Command) \w+ `)
)

// The table of docs/architecture.md has the levels of bands.go and the first sentence of each package comment.
func TestPackageTable(t *testing.T) {
	type row struct {
		band
		purpose string
	}
	var rows []row
	for _, f := range tree(t) {
		if b, ok := bandOf(f.pkg); ok && filepath.Base(f.path) == "doc.go" && !forTests(f.pkg) {
			b.path = f.pkg
			rows = append(rows, row{b, subject.ReplaceAllString(new(doc.Package).Synopsis(f.ast.Doc.Text()), "")})
		}
	}
	slices.SortFunc(rows, func(a, b row) int { return cmp.Or(b.level-a.level, strings.Compare(a.path, b.path)) })
	table := "| package | level | side | what it does |\n| --- | --- | --- | --- |\n"
	for _, r := range rows {
		name, side := "`"+r.path+"/`", map[column]string{both: "both", quorum: "controller", brokers: "broker"}[r.column]
		if r.path == "." {
			name = "`quorate` (the root)"
		}
		table += fmt.Sprintf("| %s | %d | %s | %s |\n", name, r.level, side, strings.TrimSuffix(r.purpose, "."))
	}
	path := filepath.Join("..", "..", "docs", "architecture.md")
	page, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if *rewrite {
		page = packageTable.ReplaceAllLiteral(page, []byte(table))
		if err := os.WriteFile(path, page, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if string(packageTable.Find(page)) != table {
		t.Error("the table of packages in docs/architecture.md is outdated; run go test ./test/layering -run TestPackageTable -rewrite")
	}
}
