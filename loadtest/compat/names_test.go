package compat

import (
	"flag"
	"go/types"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"apiproxy.internal/loadtest/internal/rig"
)

const publicNamesFile = "public-names.txt"

// publicPackages are the folders that the manual tells programs to import.
var publicPackages = []string{"controlplane/client", "dataplane/node"}

var update = flag.Bool("update", false, "rewrite "+publicNamesFile+", and record the data of new releases")

// names is a set of things that others may have built on.
type names map[string]bool

func (all names) missingIn(now names) string {
	missing := slices.DeleteFunc(slices.Sorted(maps.Keys(all)), func(name string) bool { return now[name] })
	return strings.Join(missing, "\n")
}

// addExported adds the exported names of a package, with the fields and methods of its types.
func (all names) addExported(folder string, pkg *types.Package) {
	for _, name := range pkg.Scope().Names() {
		object := pkg.Scope().Lookup(name)
		if !object.Exported() {
			continue
		}
		all[folder+"."+name] = true
		if _, isType := object.(*types.TypeName); !isType {
			continue
		}
		for _, member := range members(object.Type()) {
			if member.Exported() {
				all[folder+"."+name+"."+member.Name()] = true
			}
		}
	}
}

// members lists the methods and fields of a type, also the promoted ones.
func members(t types.Type) (all []types.Object) {
	for method := range types.NewMethodSet(types.NewPointer(t)).Methods() {
		all = append(all, method.Obj())
	}
	if fields, isStruct := t.Underlying().(*types.Struct); isStruct {
		for field := range fields.Fields() {
			all = append(all, field)
			if field.Embedded() {
				all = append(all, members(field.Type())...)
			}
		}
	}
	return all
}

// Programs may use any name of these packages, so each addition and removal has to show in a review.
func TestPublicNames(t *testing.T) {
	public := names{}
	for _, folder := range publicPackages {
		public.addExported(folder, loadPackage(t, folder))
	}
	if *update {
		lines := strings.Join(slices.Sorted(maps.Keys(public)), "\n") + "\n"
		rig.Must(t, os.WriteFile(publicNamesFile, []byte(lines), 0o644))
	}
	text, err := os.ReadFile(publicNamesFile)
	rig.Must(t, err)
	listed := names{}
	for name := range strings.FieldsSeq(string(text)) {
		listed[name] = true
	}
	const command = "go test ./loadtest/compat -update"
	if added := public.missingIn(listed); added != "" {
		t.Errorf("%s lacks these public names. Make them private, or keep them with %q:\n%s", publicNamesFile, command, added)
	}
	if removed := listed.missingIn(public); removed != "" {
		t.Errorf("these names of %s are gone. Restore them, or run %q if no release has them:\n%s", publicNamesFile, command, removed)
	}
}
