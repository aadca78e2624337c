package compat

import (
	"cmp"
	"fmt"
	gotoken "go/token"
	"go/types"
	"maps"
	"slices"
	"strings"
)

// apidiff compares a type of an internal package only by its name. Programs still use its methods and
// fields if an alias, a signature or a field exposes the type, so this file compares those.

const modulePrefix = "apiproxy.internal/"

// internalAPI has the properties of the internal types that programs can reach, such as the
// signature of each method. A key begins with the package and the name of the type.
type internalAPI map[string]string

// change is a property that a release has and this source lacks. after is empty if it was removed.
type change struct{ name, before, after string }

// changesIn lists the incompatible changes. Additions are compatible.
func (api internalAPI) changesIn(now internalAPI) (changes []change) {
	for _, name := range slices.Sorted(maps.Keys(api)) {
		if now[name] != api[name] {
			changes = append(changes, change{name, api[name], now[name]})
		}
	}
	return changes
}

func isInternal(path string) bool {
	return strings.HasPrefix(path, modulePrefix) && slices.Contains(strings.Split(path, "/"), "internal")
}

// walk visits the exported names of public packages, and the types that they lead to.
// moved has the present names of types that have moved since.
func walk(packages []*types.Package, moved map[string]string) typeWalker {
	w := typeWalker{api: internalAPI{}, public: names{}, moved: moved, seen: map[*types.Named]bool{}}
	for _, pkg := range packages {
		for _, name := range pkg.Scope().Names() {
			if gotoken.IsExported(name) {
				w.public[strings.TrimPrefix(pkg.Path(), modulePrefix)+"."+name] = true
				w.describe(pkg.Scope().Lookup(name).Type())
			}
		}
	}
	return w
}

// typeWalker visits each type once.
type typeWalker struct {
	api    internalAPI
	public names // of declarations, reachable types, and their methods and fields
	moved  map[string]string
	seen   map[*types.Named]bool
}

// describe returns a type's text without aliases and parameter names, which may change freely. It
// visits the named types in that text.
func (w typeWalker) describe(t types.Type) string {
	switch t := types.Unalias(t).(type) {
	case *types.Named:
		w.visit(t.Origin())
		if t.TypeArgs().Len() > 0 {
			return w.name(t) + "[" + w.describeAll(slices.Collect(t.TypeArgs().Types())) + "]"
		}
		return w.name(t)
	case *types.Pointer:
		return "*" + w.describe(t.Elem())
	case *types.Slice:
		return "[]" + w.describe(t.Elem())
	case *types.Array:
		return fmt.Sprintf("[%d]%s", t.Len(), w.describe(t.Elem()))
	case *types.Map:
		return "map[" + w.describe(t.Key()) + "]" + w.describe(t.Elem())
	case *types.Chan:
		direction := map[types.ChanDir]string{types.SendRecv: "chan ", types.SendOnly: "chan<- ", types.RecvOnly: "<-chan "}
		return direction[t.Dir()] + w.describe(t.Elem())
	case *types.Signature:
		return "func(" + w.describeTuple(t.Params(), t.Variadic()) + ") (" + w.describeTuple(t.Results(), false) + ")"
	case *types.Struct:
		var fields []string
		for field := range t.Fields() {
			fields = append(fields, field.Name()+" "+w.describe(field.Type()))
		}
		return "struct{" + strings.Join(fields, "; ") + "}"
	case *types.Interface:
		var methods []string
		for method := range t.Methods() {
			methods = append(methods, method.Name()+" "+w.describe(method.Type()))
		}
		return "interface{" + strings.Join(methods, "; ") + "}"
	case *types.Basic:
		return types.Typ[t.Kind()].Name() // byte is uint8.
	default:
		return t.String()
	}
}

func (w typeWalker) describeAll(all []types.Type) string {
	var texts []string
	for _, t := range all {
		texts = append(texts, w.describe(t))
	}
	return strings.Join(texts, ", ")
}

func (w typeWalker) describeTuple(tuple *types.Tuple, isVariadic bool) string {
	var texts []string
	for v := range tuple.Variables() {
		texts = append(texts, w.describe(v.Type()))
	}
	if last := len(texts) - 1; isVariadic {
		texts[last] = "..." + strings.TrimPrefix(texts[last], "[]")
	}
	return strings.Join(texts, ", ")
}

func (w typeWalker) name(t *types.Named) string {
	if t.Obj().Pkg() == nil { // It is the type error.
		return t.Obj().Name()
	}
	name := strings.TrimPrefix(t.Obj().Pkg().Path(), modulePrefix) + "." + t.Obj().Name()
	return cmp.Or(w.moved[name], name)
}

// visit records the names of a type. It keeps the properties only of an internal type, because apidiff
// compares the others.
func (w typeWalker) visit(t *types.Named) {
	pkg := t.Obj().Pkg()
	if w.seen[t] || pkg == nil || !strings.HasPrefix(pkg.Path(), modulePrefix) {
		return
	}
	w.seen[t] = true
	w.public[w.name(t)] = true
	properties := w.properties(t)
	if isInternal(pkg.Path()) {
		for suffix, text := range properties {
			w.api[w.name(t)+suffix] = text
		}
	}
}

// properties has all that a program can rely on, by the suffix of its key.
func (w typeWalker) properties(t *types.Named) map[string]string {
	all := map[string]string{}
	if types.Comparable(t) {
		all[" supports =="] = "yes"
	}
	for method := range types.NewMethodSet(types.NewPointer(t)).Methods() {
		if method.Obj().Exported() {
			w.addMember(t, method.Obj())
			all["."+method.Obj().Name()] = w.describe(method.Type())
		}
	}
	for method := range types.NewMethodSet(t).Methods() {
		if method.Obj().Exported() {
			w.addMember(t, method.Obj())
			all["."+method.Obj().Name()+" on a value"] = w.describe(method.Type())
		}
	}
	if _, isStruct := t.Underlying().(*types.Struct); !isStruct {
		// An interface is compared whole, because a new method breaks its implementations.
		all[""] = w.describe(t.Underlying())
		return all
	}
	all[""] = "struct"
	for _, name := range fieldNames(t, map[types.Type]bool{}) {
		member, _, _ := types.LookupFieldOrMethod(t, true, nil, name)
		if field, isField := member.(*types.Var); isField {
			w.addMember(t, field)
			all["."+name] = "field " + w.describe(field.Type())
		}
	}
	return all
}

// addMember records the name of a method or field. It leaves out those promoted from a library's type,
// which change with the library's version.
func (w typeWalker) addMember(t *types.Named, member types.Object) {
	if member.Pkg() != nil && strings.HasPrefix(member.Pkg().Path(), modulePrefix) {
		w.public[w.name(t)+"."+member.Name()] = true
	}
}

// fieldNames lists the exported fields of a struct and of the structs that it embeds.
func fieldNames(t types.Type, seen map[types.Type]bool) (names []string) {
	if pointer, isPointer := t.Underlying().(*types.Pointer); isPointer {
		t = pointer.Elem()
	}
	fields, isStruct := t.Underlying().(*types.Struct)
	if !isStruct || seen[fields] {
		return nil
	}
	seen[fields] = true
	for field := range fields.Fields() {
		if field.Exported() {
			names = append(names, field.Name())
		}
		if field.Embedded() {
			names = append(names, fieldNames(field.Type(), seen)...)
		}
	}
	return names
}
