//go:build compat

package compat

import (
	"go/types"
	"slices"
	"strings"
	"testing"

	"apiproxy.internal/loadtest/internal/rig"
)

// removedPackages are those of the first release that exposed internal types. UPGRADING.md names their
// successors.
var removedPackages = []string{modulePrefix + "controlplane/lab", modulePrefix + "dataplane/lab", modulePrefix + "loadtest/breakersim"}

// movedTypes has the present names of types that have no alias, so that no program can name them.
// Their methods and fields are still compared.
var movedTypes = map[string]string{
	"controlplane/internal/rollout.Pending": "controlplane/internal/leader/rollout.Pending",
	"dataplane/internal/closure.Closure":    "dataplane/internal/admission/closure.Closure",
	"dataplane/internal/closure.Set":        "dataplane/internal/admission/closure.Set",
}

// excusedChanges lists the changes that two releases have forced by contradicting each other.
func excusedChanges() []change {
	const (
		chain    = "dataplane/internal/protocol/chain."
		jsonrpc  = "dataplane/internal/protocol/jsonrpc."
		refusals = "controlplane/internal/leader.Leader.PeriodRefusals"
		estimate = "dataplane/internal/lease.Window.Estimate"

		refusalsResult = " (map[string]shared/wire.PeriodRefusal)"
		stampStart     = "func(int64, " + chain + "View, "
		stampResult    = ") (" + chain + "Stamp, bool)"
		stampNow       = stampStart + "interface{}, ...interface{}" + stampResult
	)
	return []change{
		// These methods accept calls in both forms, which the tests named InBothReleasedForms make.
		{refusals, "func(time.Time)" + refusalsResult, "func(...time.Time)" + refusalsResult},
		{refusals, "func()" + refusalsResult, "func(...time.Time)" + refusalsResult},
		{estimate, "func(int64, int64, int64) (int64)", "func(int64, int64, interface{}) (int64)"},
		{estimate, "func(int64, int64, dataplane/internal/lease.Turn) (int64)", "func(int64, int64, interface{}) (int64)"},
		{chain + "Chain.PinFailed", "func() ()", "func(...int64) ()"},
		{chain + "Chain.PinFailed", "func(int64) ()", "func(...int64) ()"},
		{chain + "Chain.Stamp", stampStart + "string, " + jsonrpc + "Subject, " + jsonrpc + "Evidence, bool" + stampResult, stampNow},
		{chain + "Chain.Stamp", stampStart + chain + "Result" + stampResult, stampNow},

		// UPGRADING.md lists these under 0.3.0. Since 0.4.0, both structs have a slice as an exported field.
		{chain + "Settings supports ==", "yes", ""},
		{chain + "Stats supports ==", "yes", ""},
		{chain + "Source", "func(string, string, string) (" + jsonrpc + "Evidence, bool)", "func(" + chain + "Request) (" + chain + "Response)"},
	}
}

// internalAPI reads the compiler's export data, which the build cache shares with apidiff.
func (b *build) internalAPI(t *testing.T) internalAPI {
	listing, err := b.runTool(".", append([]string{"nice", "-n", "19"}, listCommand()...)...)
	rig.Must(t, err)
	packages := publicPackages(t, listing)
	if b == current {
		return walk(packages, nil).api
	}
	if b.first() {
		packages = slices.DeleteFunc(packages, func(pkg *types.Package) bool { return slices.Contains(removedPackages, pkg.Path()) })
	}
	return walk(packages, movedTypes).api
}

func TestGoAPIBehindAliases(t *testing.T) {
	t.Parallel()
	now := current.internalAPI(t)
	excused := excusedChanges()
	for _, c := range excused {
		if now[c.name] != c.after {
			t.Errorf("the excuse for %s expects %q, but this source has %q", c.name, c.after, now[c.name])
		}
	}
	t.Run("release", func(t *testing.T) {
		eachRelease(t, func(t *testing.T, old *build) {
			api := old.internalAPI(t)
			t.Logf("%d properties of internal types", len(api))
			if len(api) == 0 && !old.first() {
				t.Error("the aliases of simapi were not found")
			}
			for _, c := range api.changesIn(now) {
				if !slices.Contains(excused, c) {
					t.Errorf("%s was %q, and is %q", c.name, c.before, c.after)
				}
			}
		})
	})
}

func TestChangesBehindAliasesAreNoticed(t *testing.T) {
	const released = `
type Window struct { Limit int64; base }
type base struct { Promoted int }
func (w *Window) Take(cost int64) *Charge { return nil }
func (w Window) Size() int { return 0 }
func (w *Window) private() {}
type Charge struct { Effects map[string][]Effects }
func (c *Charge) Settle(costs []int64) {}
type Effects interface { Send() }
type Unreachable struct { Field int }`
	before := walkAlias(t, released).api
	for name, row := range map[string]struct {
		from, to string
		want     []string
	}{
		"a removed method":          {"Size()", "size()", []string{"Window.Size", "Window.Size on a value"}},
		"a removed argument":        {"Take(cost int64)", "Take()", []string{"Window.Take"}},
		"another type of argument":  {"cost int64", "cost int", []string{"Window.Take"}},
		"a pointer receiver":        {"(w Window)", "(w *Window)", []string{"Window.Size on a value"}},
		"a removed field":           {"Limit int64;", "", []string{"Window.Limit"}},
		"a changed promoted field":  {"Promoted int", "Promoted bool", []string{"Window.Promoted"}},
		"a private slice":           {"Limit int64;", "Limit int64; list []int;", []string{"Window supports =="}},
		"a method of a result":      {"costs []int64", "costs ...int64", []string{"Charge.Settle"}},
		"a new method to implement": {"Send()", "Send(); Close()", []string{"Effects"}},
		"a renamed argument":        {"cost int64", "units int64", nil},
		"a new method":              {"private()", "Public()", nil},
		"a new field":               {"Limit int64;", "Limit, Burst int64;", nil},
		"an unreachable type":       {"Field int", "", nil},
	} {
		var got []string
		for _, c := range before.changesIn(walkAlias(t, strings.Replace(released, row.from, row.to, 1)).api) {
			got = append(got, strings.TrimPrefix(c.name, "internal/core."))
		}
		if !slices.Equal(got, row.want) {
			t.Errorf("%s: the changes are %q, want %q", name, got, row.want)
		}
	}
}
