package main

import (
	"bytes"
	"fmt"
	"go/constant"
	"go/types"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// The API of a module is written as the source of one Go package, without function bodies. This has three reasons:
//   - Source text stays readable for every later Go release. The compiler's export data does not.
//   - apidiff compares types of other packages only by name. In one package, it accepts a type that has moved and left
//     an alias, and still compares its fields and methods.
//   - Types of internal packages are compared too, if an exported declaration uses them.
//
// quorum/env.OS is written as P_quorum_env__OS. A type that other modules cannot name starts with p_ instead.
var (
	markedName = regexp.MustCompile(`\x00([\w/]*)\x00\.(\w+)`)
	flatName   = regexp.MustCompile(`\b[Pp]_(\w*?)__(\w+)`)
	notInName  = regexp.MustCompile(`\W`)
	// compilerName matches the name that the compiler gives to some unnamed results.
	compilerName = regexp.MustCompile(`#\w+ `)
)

// readable replaces the names of the single package in text with the real ones.
func readable(text string) string {
	return flatName.ReplaceAllStringFunc(text, func(name string) string {
		m := flatName.FindStringSubmatch(name)
		return strings.ReplaceAll(m[1], "_", "/") + "." + m[2]
	})
}

func importable(path string) bool { return !slices.Contains(strings.Split(path, "/"), "internal") }

// writer collects the declarations of a module.
type writer struct {
	module  string
	imports map[string]bool
	queue   []types.Object
	queued  map[string]bool
	out     bytes.Buffer
}

// declarations returns the API of the packages of a module.
func declarations(module string, packages []*types.Package) []byte {
	w := &writer{module: module, imports: map[string]bool{}, queued: map[string]bool{}}
	for _, p := range packages {
		if p.Name() == "main" || !importable(p.Path()) {
			continue
		}
		// A program can import a package that exports nothing, so the package needs a declaration of its own.
		fmt.Fprintf(&w.out, "const P_%s__package = 0\n", strings.ReplaceAll(w.relative(p), "/", "_"))
		for _, name := range p.Scope().Names() {
			if o := p.Scope().Lookup(name); o.Exported() {
				w.add(o)
			}
		}
		for len(w.queue) > 0 {
			o := w.queue[0]
			w.queue = w.queue[1:]
			w.declare(o)
		}
	}
	head := []byte("package api\n")
	for _, path := range slices.Sorted(maps.Keys(w.imports)) {
		head = fmt.Appendf(head, "import %s %q\n", notInName.ReplaceAllString(path, "_"), path)
	}
	return append(head, w.out.Bytes()...)
}

func (w *writer) owns(p *types.Package) bool {
	return p.Path() == w.module || strings.HasPrefix(p.Path(), w.module+"/")
}

func (w *writer) relative(p *types.Package) string {
	return strings.TrimPrefix(strings.TrimPrefix(p.Path(), w.module), "/")
}

// add queues the declaration of o once, and returns its name in the single package.
func (w *writer) add(o types.Object) string {
	prefix := "p_"
	if o.Exported() && importable(o.Pkg().Path()) {
		prefix = "P_"
	}
	name := prefix + strings.ReplaceAll(w.relative(o.Pkg()), "/", "_") + "__" + o.Name()
	if !w.queued[name] {
		w.queued[name] = true
		w.queue = append(w.queue, o)
	}
	return name
}

// text returns the source of a type, and queues the types of the module that it uses.
func (w *writer) text(t types.Type) string {
	used := map[string]*types.Package{}
	text := types.TypeString(t, func(p *types.Package) string {
		if !w.owns(p) {
			w.imports[p.Path()] = true
			return notInName.ReplaceAllString(p.Path(), "_")
		}
		used[w.relative(p)] = p
		return "\x00" + w.relative(p) + "\x00"
	})
	text = compilerName.ReplaceAllString(text, "_ ")
	return markedName.ReplaceAllStringFunc(text, func(name string) string {
		m := markedName.FindStringSubmatch(name)
		return w.add(used[m[1]].Scope().Lookup(m[2]))
	})
}

// signature returns the source of a function's type without the word "func".
func (w *writer) signature(f *types.Func) string { return strings.TrimPrefix(w.text(f.Type()), "func") }

func (w *writer) declare(o types.Object) {
	name := w.add(o)
	switch o := o.(type) {
	case *types.Const:
		value := o.Val().ExactString()
		if o.Val().Kind() == constant.Float {
			value = "1.0 * " + value // the exact form is a fraction of integers
		}
		if b, ok := o.Type().(*types.Basic); !ok || b.Info()&types.IsUntyped == 0 {
			name += " " + w.text(o.Type())
		}
		fmt.Fprintf(&w.out, "const %s = %s\n", name, value)
	case *types.Var:
		fmt.Fprintf(&w.out, "var %s %s\n", name, w.text(o.Type()))
	case *types.Func:
		fmt.Fprintf(&w.out, "func %s%s { panic(0) }\n", name, w.signature(o))
	case *types.TypeName:
		switch t := o.Type().(type) {
		case *types.Alias:
			fmt.Fprintf(&w.out, "type %s%s = %s\n", name, w.parameters(t.TypeParams(), true), w.text(t.Rhs()))
		case *types.Named:
			w.declareType(name, t)
		}
	}
}

func (w *writer) declareType(name string, t *types.Named) {
	fmt.Fprintf(&w.out, "type %s%s %s\n", name, w.parameters(t.TypeParams(), true), w.text(visible(t.Underlying())))
	for m := range t.Methods() {
		s := m.Signature()
		if !m.Exported() && !inInterface(m) {
			continue
		}
		receiver := name + w.parameters(s.RecvTypeParams(), false)
		if _, ok := s.Recv().Type().(*types.Pointer); ok {
			receiver = "*" + receiver
		}
		fmt.Fprintf(&w.out, "func (%s) %s%s\n", receiver, m.Name(), w.signature(m))
	}
}

// inInterface reports whether an interface of the method's package has a method of the same name.
func inInterface(m *types.Func) bool {
	scope := m.Pkg().Scope()
	return slices.ContainsFunc(scope.Names(), func(name string) bool {
		o := scope.Lookup(name)
		if !types.IsInterface(o.Type()) {
			return false
		}
		found, _, _ := types.LookupFieldOrMethod(o.Type(), false, m.Pkg(), m.Name())
		return found != nil
	})
}

// parameters returns the source of a list of type parameters.
func (w *writer) parameters(list *types.TypeParamList, constraints bool) string {
	var out []string
	for p := range list.TypeParams() {
		text := p.Obj().Name()
		if constraints {
			text += " " + w.text(p.Constraint())
		}
		out = append(out, text)
	}
	if len(out) == 0 {
		return ""
	}
	return "[" + strings.Join(out, ", ") + "]"
}

// visible returns a struct without its tags and private fields. The result is comparable only if the struct is. Other
// types are returned unchanged.
func visible(t types.Type) types.Type {
	s, ok := t.(*types.Struct)
	if !ok {
		return t
	}
	var fields []*types.Var
	for f := range s.Fields() {
		if f.Exported() || f.Embedded() {
			fields = append(fields, f)
		}
	}
	if !types.Comparable(s) {
		fields = append(fields, types.NewField(0, nil, "_", types.NewSlice(types.Typ[types.Int]), false))
	}
	return types.NewStruct(fields, nil)
}
