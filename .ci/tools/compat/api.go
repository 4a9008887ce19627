package main

import (
	"errors"
	"fmt"
	"go/ast"
	"go/constant"
	"go/parser"
	"go/token"
	"go/types"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/exp/apidiff"
	"golang.org/x/tools/go/packages"
)

// A change is something that worked with a release and works no longer.
type change struct {
	name string // for example quorum.Config.TLS, or "flag topic list: --deleting"
	what string
}

func (c change) String() string { return c.name + ": " + c.what }

// growing contains the constants that are defined as the level of a feature in new clusters. Their values may
// increase. A program that needs a fixed level uses the constant of that level, such as image.SecurityMetadataVersion.
var growing = []string{"fsm/image.MetadataVersion", "fsm/image.GroupVersion", "fsm/image.TransactionVersion"}

// grpcMethodAdded matches a new method in the generated interface of a gRPC service. Servers embed the generated
// Unimplemented type, so they still compile.
var grpcMethodAdded = regexp.MustCompile(`^proto/[\w/]+\.\w+(Client|Server)\.[A-Z]\w*: added$`)

// loadAPI compiles the module in dir and returns its declarations.
func loadAPI(dir string) ([]byte, error) {
	loaded, err := load(dir, "./...")
	if err != nil {
		return nil, err
	}
	var all []*types.Package
	for _, p := range loaded {
		if len(p.GoFiles) > 0 {
			all = append(all, p.Types)
		}
	}
	slices.SortFunc(all, func(a, b *types.Package) int { return strings.Compare(a.Path(), b.Path()) })
	return declarations(loaded[0].Module.Path, all), nil
}

func load(dir string, patterns ...string) ([]*packages.Package, error) {
	mode := packages.NeedName | packages.NeedFiles | packages.NeedTypes | packages.NeedModule
	loaded, err := packages.Load(&packages.Config{Dir: dir, Mode: mode}, patterns...)
	if err != nil {
		return nil, err
	}
	if len(loaded) == 0 {
		return nil, fmt.Errorf("%s has no packages", dir)
	}
	for _, p := range loaded {
		for _, e := range p.Errors {
			err = errors.Join(err, e)
		}
	}
	return loaded, err
}

// dependencies maps import paths to packages of other modules.
type dependencies map[string]*types.Package

// Import implements [types.Importer].
func (d dependencies) Import(path string) (*types.Package, error) {
	if d[path] == nil {
		return nil, fmt.Errorf("package %s was not loaded", path)
	}
	return d[path], nil
}

// parseAPIs sets the field api of each surface. It takes the packages that they import from the module in dir.
func parseAPIs(dir string, surfaces ...*surface) error {
	fset := token.NewFileSet()
	var files []*ast.File
	var paths []string
	for _, s := range surfaces {
		f, err := parser.ParseFile(fset, apiFile, s.source, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		files = append(files, f)
		for _, spec := range f.Imports {
			paths = append(paths, strings.Trim(spec.Path.Value, `"`))
		}
	}
	imported := dependencies{}
	if len(paths) > 0 {
		loaded, err := load(dir, paths...)
		if err != nil {
			return err
		}
		for _, p := range loaded {
			imported[p.PkgPath] = p.Types
		}
	}
	for i, f := range files {
		p, err := (&types.Config{Importer: imported, IgnoreFuncBodies: true}).Check("api", fset, []*ast.File{f}, nil)
		if err != nil {
			return err
		}
		surfaces[i].api = p
	}
	return nil
}

// pointerReceiver matches the way in which apidiff names the type of a method with a pointer receiver.
var pointerReceiver = regexp.MustCompile(`\(\*([^)]+)\)`)

// apiChanges returns the incompatible changes between two parsed APIs.
func apiChanges(old, current *types.Package) []change {
	var out []change
	public := publicNames(current)
	for _, c := range apidiff.Changes(old, current).Changes {
		flat, what, _ := strings.Cut(c.Message, ": ")
		name := pointerReceiver.ReplaceAllString(readable(public.Replace(flat)), "$1")
		found := change{strings.TrimSuffix(name, ".package"), readable(what)}
		switch {
		case c.Compatible, grpcMethodAdded.MatchString(found.String()):
		case slices.Contains(growing, name) && increased(old.Scope().Lookup(flat), current.Scope().Lookup(flat)):
		default:
			out = append(out, found)
		}
	}
	return out
}

// increased reports whether two objects are constants of the same type, and the second is larger.
func increased(old, current types.Object) bool {
	a, _ := old.(*types.Const)
	b, _ := current.(*types.Const)
	return a != nil && b != nil && a.Type().String() == b.Type().String() && constant.Compare(a.Val(), token.LSS, b.Val())
}

// publicNames replaces the name of an internal type, where a member follows it, with the name of its exported alias.
func publicNames(p *types.Package) *strings.Replacer {
	var pairs []string
	for _, name := range p.Scope().Names() {
		alias, ok := p.Scope().Lookup(name).(*types.TypeName)
		if !ok || !alias.IsAlias() || !alias.Exported() {
			continue
		}
		if t, ok := types.Unalias(alias.Type()).(*types.Named); ok && !t.Obj().Exported() {
			pairs = append(pairs, t.Obj().Name()+".", name+".")
		}
	}
	return strings.NewReplacer(pairs...)
}
