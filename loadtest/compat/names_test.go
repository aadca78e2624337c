package compat

import (
	"flag"
	"go/ast"
	"go/parser"
	gotoken "go/token"
	"go/types"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"apiproxy.internal/loadtest/internal/rig"
)

const publicNamesFile = "public-names.txt"

var update = flag.Bool("update", false, "rewrite "+publicNamesFile)

// names is a set of things that others may have built on.
type names map[string]bool

func (all names) missingIn(now names) string {
	missing := slices.DeleteFunc(slices.Sorted(maps.Keys(all)), func(name string) bool { return now[name] })
	return strings.Join(missing, "\n")
}

// A released name can never be removed, so each addition has to show in a review.
func TestPublicNames(t *testing.T) {
	// Without cgo, a run under the race detector also finds the packages in the build cache.
	listing, err := run("../..", "env", append([]string{"CGO_ENABLED=0"}, listCommand()...)...)
	rig.Must(t, err)
	public := walk(publicPackages(t, listing), nil).public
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
		t.Errorf("%s lacks these public names. Make them private, or keep them for ever with %q:\n%s", publicNamesFile, command, added)
	}
	if removed := listed.missingIn(public); removed != "" {
		t.Errorf("these names of %s are gone. Restore them, or run %q if no release has them:\n%s", publicNamesFile, command, removed)
	}
}

func TestNamesBehindAnAliasArePublic(t *testing.T) {
	public := walkAlias(t, `
type Window struct { Limit, used int64; base; error }
type base struct { Promoted int }
func (w *Window) Take() Effects { return nil }
func (w *Window) private() {}
type Effects interface { Send() }
type Unreachable struct { Field int }
func Function(*Window) {}`).public
	want := []string{
		"internal/core.Effects", "internal/core.Effects.Send",
		"internal/core.Window", "internal/core.Window.Limit", "internal/core.Window.Promoted", "internal/core.Window.Take",
		"simapi.Window",
	}
	if got := slices.Sorted(maps.Keys(public)); !slices.Equal(got, want) {
		t.Errorf("the public names are %q, want %q", got, want)
	}
}

// walkAlias compiles an internal package, and a public one that has only an alias of its type Window.
func walkAlias(t *testing.T, declarations string) typeWalker {
	files := gotoken.NewFileSet()
	file, err := parser.ParseFile(files, "core.go", "package core\n"+declarations, 0)
	rig.Must(t, err)
	core, err := new(types.Config).Check(modulePrefix+"internal/core", files, []*ast.File{file}, nil)
	rig.Must(t, err)
	public := types.NewPackage(modulePrefix+"simapi", "simapi")
	alias := types.NewTypeName(gotoken.NoPos, public, "Window", nil)
	types.NewAlias(alias, core.Scope().Lookup("Window").Type())
	public.Scope().Insert(alias)
	return walk([]*types.Package{public}, nil)
}
