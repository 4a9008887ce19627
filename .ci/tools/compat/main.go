// Command compat checks that programs and scripts for earlier releases keep working. Run it with .ci/compat.
//
//	compat check TREE BINARY
//	compat record TREE BINARY OUT
//
// record writes the baselines of a release into the directory OUT. check compares a tree and its program with the
// baselines in test/compat/testdata. It needs no history of the repository.
package main

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"go/types"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// Files of a release, in a directory that has its version as name.
const (
	apiFile   = "api.txt.gz" // see declarations
	namesFile = "names.txt"  // see names
)

// Only the first release has exceptions, and only for what the second one had already broken.
const firstRelease, secondRelease = "0.1.0", "0.2.0"

func main() {
	var err error
	switch args := os.Args[1:]; {
	case len(args) == 3 && args[0] == "check":
		err = check(args[1], args[2])
	case len(args) == 4 && args[0] == "record":
		err = record(args[1], args[2], args[3])
	default:
		err = errors.New("usage: compat check TREE BINARY, or compat record TREE BINARY OUT")
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "compat:", err)
		os.Exit(1)
	}
}

// surface is what other programs can use of one version.
type surface struct {
	version string
	source  []byte
	api     *types.Package // the parsed source
	names   names
}

func observe(tree, binary string) (*surface, error) {
	source, err := loadAPI(tree)
	if err != nil {
		return nil, err
	}
	found := names{}
	err = errors.Join(found.addTree(tree), found.addProgram(binary))
	return &surface{source: source, names: found}, err
}

func record(tree, binary, out string) error {
	s, err := observe(tree, binary)
	if err != nil {
		return err
	}
	var packed bytes.Buffer
	z := gzip.NewWriter(&packed)
	_, err = z.Write(s.source)
	return errors.Join(err, z.Close(), os.MkdirAll(out, 0o755),
		os.WriteFile(filepath.Join(out, apiFile), packed.Bytes(), 0o644),
		os.WriteFile(filepath.Join(out, namesFile), []byte(s.names.String()), 0o644))
}

func readRelease(dir string) (*surface, error) {
	text, err := os.ReadFile(filepath.Join(dir, namesFile))
	if err != nil {
		return nil, err
	}
	packed, err := os.ReadFile(filepath.Join(dir, apiFile))
	if err != nil {
		return nil, err
	}
	z, err := gzip.NewReader(bytes.NewReader(packed))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", dir, err)
	}
	source, err := io.ReadAll(z)
	return &surface{version: filepath.Base(dir), source: source, names: parseNames(string(text))}, err
}

func check(tree, binary string) error {
	dir := filepath.Join(tree, "test", "compat")
	exceptions, err := os.ReadFile(filepath.Join(dir, "exceptions.txt"))
	if err != nil {
		return err
	}
	baselines, err := filepath.Glob(filepath.Join(dir, "testdata", "*", apiFile))
	if err != nil {
		return err
	}
	var releases []*surface
	for _, path := range baselines {
		r, err := readRelease(filepath.Dir(path))
		if err != nil {
			return err
		}
		releases = append(releases, r)
	}
	current, err := observe(tree, binary)
	if err != nil {
		return err
	}
	if err := parseAPIs(tree, append(releases, current)...); err != nil {
		return err
	}
	if problems := compare(releases, current, parseExceptions(string(exceptions))); len(problems) > 0 {
		return fmt.Errorf("%d incompatible changes; restore the old names (see docs/upgrading.md):\n%s", len(problems), strings.Join(problems, "\n"))
	}
	for _, r := range releases {
		fmt.Printf("compat: release %s keeps working: %d Go declarations, %s\n", r.version, r.api.Scope().Len(), r.names.summary())
	}
	return nil
}

// parseExceptions returns the lines that are neither empty nor comments.
func parseExceptions(text string) []string {
	return slices.DeleteFunc(strings.Split(text, "\n"), func(line string) bool { return line == "" || line[0] == '#' })
}

func changes(old, current *surface) []change {
	return append(apiChanges(old.api, current.api), old.names.missingIn(current.names)...)
}

// compare returns one line for each incompatible change without an exception, and for each invalid exception.
func compare(releases []*surface, current *surface, exceptions []string) []string {
	var problems []string
	byVersion := map[string]*surface{}
	used := map[string]bool{}
	for _, r := range releases {
		byVersion[r.version] = r
		for _, c := range changes(r, current) {
			if r.version == firstRelease && slices.Contains(exceptions, c.name) {
				used[c.name] = true
			} else {
				problems = append(problems, fmt.Sprintf("%s: %v", r.version, c))
			}
		}
	}
	if byVersion[firstRelease] == nil || byVersion[secondRelease] == nil {
		return append(problems, fmt.Sprintf("the baseline of %s or %s is missing", firstRelease, secondRelease))
	}
	broken := changes(byVersion[firstRelease], byVersion[secondRelease])
	for _, name := range exceptions {
		covers := func(c change) bool { return name == c.name || strings.HasPrefix(name, c.name+".") }
		if !used[name] {
			problems = append(problems, fmt.Sprintf("exceptions.txt: %s is not needed: remove it", name))
		} else if !slices.ContainsFunc(broken, covers) {
			problems = append(problems, fmt.Sprintf("exceptions.txt: %s still worked in %s, so it cannot be an exception", name, secondRelease))
		}
	}
	return problems
}
