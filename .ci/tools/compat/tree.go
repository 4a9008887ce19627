package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
)

// This file finds the names that a running program shows only in rare states. It reads the source, and the files that
// tests keep equal to the program: the transcripts of commands and docs/configuration.md.

var (
	metricName   = regexp.MustCompile(`^quorate_[a-z_]*[a-z]$`)
	variableName = regexp.MustCompile(`^QUORATE_[A-Z_]*[A-Z]$`)
	fieldName    = regexp.MustCompile(`^[a-z][a-zA-Z0-9]*$`)
	jsonTag      = regexp.MustCompile(`json:"(\w+)`)
	wildcard     = regexp.MustCompile(`\{\w+\}`)
	quotedKey    = regexp.MustCompile("`([a-z][a-z0-9.]+)`")
	// transcript matches one command line and its output.
	transcript = regexp.MustCompile(`(?m)^(.*)\n----\n((?:.+\n)*)`)
)

// addTree adds the names in the files below dir.
func (n names) addTree(dir string) error {
	var files []*ast.File
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		name, _ := filepath.Rel(dir, path)
		if d.IsDir() && name != "." && (name == "test" || strings.HasSuffix(name, "test") || name[0] == '.') {
			return filepath.SkipDir
		}
		isTranscript := filepath.Dir(name) == "cmd/quorate/testdata" && strings.HasSuffix(name, ".txt")
		isSource := strings.HasSuffix(name, ".go") && !strings.HasSuffix(name, "_test.go") && !strings.HasSuffix(name, ".pb.go")
		if !isTranscript && !isSource && name != "docs/configuration.md" {
			return nil
		}
		text, err := os.ReadFile(path)
		switch {
		case isTranscript:
			n.addTranscripts(string(text))
		case isSource:
			if strings.HasPrefix(name, "cmd/") || strings.HasPrefix(name, "internal/") { // the others write data directories
				n.addMatches("json in files", jsonTag, string(text))
			}
			f, parseErr := parser.ParseFile(token.NewFileSet(), path, text, parser.SkipObjectResolution)
			files, err = append(files, f), errors.Join(err, parseErr)
		default:
			n.addReference(string(text))
		}
		return err
	})
	if err == nil {
		n.addSource(files)
	}
	return err
}

// addReference adds the keys in the first column of the tables in docs/configuration.md. A key may move from "Refused" to
// "Without effect", and from there to the keys that have an effect, but not back.
func (n names) addReference(page string) {
	section := ""
	for line := range strings.Lines(page) {
		if title, ok := strings.CutPrefix(line, "## "); ok {
			section = strings.TrimSpace(title)
		}
		cells := strings.Split(line, "|")
		if len(cells) < 3 {
			continue
		}
		for _, m := range quotedKey.FindAllStringSubmatch(cells[1], -1) {
			n.add("key known", m[1])
			if section != "Refused" {
				n.add("key accepted", m[1])
			}
			if section != "Refused" && section != "Without effect" {
				n.add("key used", m[1])
			}
		}
	}
}

// addTranscripts adds the path and the type of each JSON field that a command prints.
func (n names) addTranscripts(text string) {
	for _, m := range transcript.FindAllStringSubmatch(text, -1) {
		// The command ends before the first flag. Its second word may be an argument, but only of a few commands.
		words := strings.Fields(m[1])
		if len(words) == 0 {
			continue
		}
		key := "json " + words[0]
		if len(words) > 1 && !strings.HasPrefix(words[1], "-") {
			key += " " + words[1]
		}
		for line := range strings.Lines(m[2]) {
			var document map[string]any
			if json.Unmarshal([]byte(line), &document) == nil {
				n.addFields(key, "", document)
			}
		}
	}
}

func (n names) addFields(key, path string, value any) {
	switch v := value.(type) {
	case nil:
	case map[string]any:
		for name, field := range v {
			if !fieldName.MatchString(name) {
				name = "*" // data, for example a configuration key
			}
			n.addFields(key, path+"."+name, field)
		}
	case []any:
		for _, element := range v {
			n.addFields(key, path+"[]", element)
		}
	default:
		n.add(key, fmt.Sprintf("%s(%s)", path, strings.Replace(fmt.Sprintf("%T", v), "float64", "number", 1)))
	}
}

// addSource adds the metrics, environment variables, JSON fields and HTTP paths that the files contain as constants.
func (n names) addSource(files []*ast.File) {
	constants := map[string]string{}
	var patterns []ast.Expr
	for _, f := range files {
		ast.Inspect(f, func(node ast.Node) bool {
			switch node := node.(type) {
			case *ast.ValueSpec:
				if len(node.Values) == 1 && strings.HasPrefix(text(node.Values[0], nil), "/") {
					constants[node.Names[0].Name] = text(node.Values[0], nil)
				}
			case *ast.CallExpr:
				if f, ok := node.Fun.(*ast.SelectorExpr); ok && len(node.Args) == 2 && (f.Sel.Name == "Handle" || f.Sel.Name == "HandleFunc") {
					patterns = append(patterns, node.Args[0])
				}
			case *ast.CompositeLit:
				// Commands build their output from fields such as {"name", value}.
				if f.Name.Name == "main" && len(node.Elts) == 2 && !isList(node.Type) && fieldName.MatchString(text(node.Elts[0], nil)) {
					n.add("json in commands", text(node.Elts[0], nil))
				}
			case *ast.BasicLit:
				n.addLiteral(text(node, nil))
			}
			return true
		})
	}
	for _, pattern := range patterns {
		n.addPattern(text(pattern, constants))
	}
}

func isList(t ast.Expr) bool {
	_, ok := t.(*ast.ArrayType)
	return ok
}

func (n names) addLiteral(s string) {
	if metricName.MatchString(s) {
		n.add("metric", s)
	} else if variableName.MatchString(s) {
		n.add("variable", s)
	}
}

// addPattern adds a pattern of http.ServeMux. A pattern without a method accepts both methods that the program uses.
func (n names) addPattern(pattern string) {
	methods := []string{"GET", "POST"}
	if method, path, ok := strings.Cut(pattern, " "); ok {
		methods, pattern = []string{method}, path
	}
	if !strings.HasPrefix(pattern, "/") {
		return
	}
	for _, method := range methods {
		n.add("http "+method, wildcard.ReplaceAllString(pattern, "{}"))
	}
}

// text returns the value of a constant string expression. A part that it cannot evaluate counts as empty.
func text(e ast.Expr, constants map[string]string) string {
	switch e := e.(type) {
	case *ast.BasicLit:
		s, _ := strconv.Unquote(e.Value)
		return s
	case *ast.BinaryExpr:
		return text(e.X, constants) + text(e.Y, constants)
	case *ast.SelectorExpr:
		return constants[e.Sel.Name]
	case *ast.Ident:
		return constants[e.Name]
	}
	return ""
}
