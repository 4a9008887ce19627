package main

import (
	"fmt"
	"go/types"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// nameable contains the packages in which other modules must be able to name every type, also in released names.
var nameable = []string{"quorate", "quorum", "quorum/client", "quorum/security", "broker/metadata", "broker/member", "alterpartition", "fsm/image"}

// oneof matches the interfaces that protoc generates for a oneof. Programs use the exported types that implement them.
var oneof = regexp.MustCompile(`^proto/[\w/]+\.is[A-Z]`)

// exported maps each exported name, such as quorum.Config.TLS, to the types in it that other modules cannot name.
type exported map[string][]string

// exportedOf returns the declarations, methods and fields of a parsed API. An alias of an internal type makes the type
// nameable, and exports its members.
func exportedOf(api *types.Package) exported {
	var objects []types.Object
	aliased := map[*types.TypeName]bool{}
	for _, name := range api.Scope().Names() {
		o := api.Scope().Lookup(name)
		if !o.Exported() || strings.HasSuffix(name, "__package") {
			continue
		}
		objects = append(objects, o)
		if t, ok := types.Unalias(o.Type()).(*types.Named); ok && isType(o) {
			aliased[t.Obj()] = true
		}
	}
	out := exported{}
	add := func(name string, t types.Type) {
		out[name] = nil
		eachNamed(t, func(used *types.TypeName) {
			hidden := readable(used.Name())
			if used.Pkg() == api && !aliased[used] && !oneof.MatchString(hidden) && !slices.Contains(out[name], hidden) {
				out[name] = append(out[name], hidden)
			}
		})
	}
	for _, o := range objects {
		name := readable(o.Name())
		if name[0] == '.' {
			name = "quorate" + name
		}
		if !isType(o) {
			add(name, o.Type())
			continue
		}
		t := types.Unalias(o.Type())
		if named, ok := t.(*types.Named); ok && named.Obj().Pkg() != api {
			out[name] = nil // its members belong to another module
			continue
		}
		if _, isStruct := t.Underlying().(*types.Struct); isStruct || types.IsInterface(t) {
			out[name] = nil
		} else {
			add(name, t.Underlying())
		}
		for _, m := range members(t, map[types.Type]bool{}) {
			add(name+"."+m.Name(), m.Type())
		}
	}
	return out
}

func isType(o types.Object) bool {
	_, ok := o.(*types.TypeName)
	return ok
}

// members returns the exported methods and fields of a type, including the promoted ones.
func members(t types.Type, seen map[types.Type]bool) (out []types.Object) {
	if p, ok := types.Unalias(t).(*types.Pointer); ok {
		t = p.Elem()
	}
	if seen[t] {
		return nil
	}
	seen[t] = true
	receiver := t
	if !types.IsInterface(t) {
		receiver = types.NewPointer(t)
	}
	for m := range types.NewMethodSet(receiver).Methods() {
		out = append(out, m.Obj())
	}
	if s, ok := t.Underlying().(*types.Struct); ok {
		for f := range s.Fields() {
			if f.Embedded() {
				out = append(out, members(f.Type(), seen)...)
			}
			name := readable(f.Name()) // an embedded field has the name of its type
			out = append(out, types.NewField(0, nil, name[strings.LastIndex(name, ".")+1:], f.Type(), false))
		}
	}
	return slices.DeleteFunc(out, func(o types.Object) bool { return !o.Exported() })
}

// eachNamed calls found for each named type that a program needs to write down t.
func eachNamed(t types.Type, found func(*types.TypeName)) {
	switch t := types.Unalias(t).(type) {
	case *types.Named:
		found(t.Obj())
		for argument := range t.TypeArgs().Types() {
			eachNamed(argument, found)
		}
	case *types.Map:
		eachNamed(t.Key(), found)
		eachNamed(t.Elem(), found)
	case interface{ Elem() types.Type }: // pointer, slice, array, channel
		eachNamed(t.Elem(), found)
	case *types.Signature:
		for _, list := range []*types.Tuple{t.Params(), t.Results()} {
			for v := range list.Variables() {
				eachNamed(v.Type(), found)
			}
		}
	case *types.Struct:
		for f := range t.Fields() {
			eachNamed(f.Type(), found)
		}
	case *types.Interface:
		for m := range t.Methods() {
			eachNamed(m.Type(), found)
		}
	}
}

// String returns the list, with one name in each line. Generated code is left out; `make proto-check` covers it.
func (e exported) String() string {
	var b strings.Builder
	for _, name := range slices.Sorted(maps.Keys(e)) {
		if !strings.HasPrefix(name, "proto/") {
			fmt.Fprintln(&b, strings.Join(append([]string{name}, e[name]...), " "))
		}
	}
	return b.String()
}

func parseExported(text string) exported {
	out := exported{}
	for _, line := range parseExceptions(text) {
		words := strings.Fields(line)
		out[words[0]] = words[1:]
	}
	return out
}

// problems returns the names of the list that e lacks, and those of e with a type that cannot be named. Such a type is
// accepted only if the list has it for that name.
func (e exported) problems(list exported) (out []string) {
	for name := range list {
		if _, ok := e[name]; !ok {
			out = append(out, name+" has disappeared: restore it in the deprecated.go of its package")
		}
	}
	for name, hidden := range e {
		pkg, _, _ := strings.Cut(name, ".")
		for _, t := range hidden {
			if slices.Contains(nameable, pkg) || !slices.Contains(list[name], t) {
				out = append(out, fmt.Sprintf("%s uses %s, which other modules cannot name: use a public type, or export an alias", name, t))
			}
		}
	}
	slices.Sort(out)
	return out
}
