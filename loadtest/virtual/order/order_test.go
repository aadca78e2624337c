package order

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"apiproxy.internal/loadtest/e2e"
)

func TestOrder(t *testing.T) {
	pattern, err := regexp.Compile(cmp.Or(*choice, "^("+strings.Join(sample, "|")+")$"))
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	clusters := map[string][]scene{}
	for _, s := range allScenes() {
		if !pattern.MatchString(s.String()) {
			continue
		}
		name := fmt.Sprintf("%d-%s", s.nodes, s.trouble)
		if s.event != "" {
			name += "-" + string(s.event)
		}
		if clusters[name] == nil {
			names = append(names, name)
		}
		clusters[name] = append(clusters[name], s)
	}
	if names == nil {
		t.Fatalf("no scene matches %v", pattern)
	}
	var figures table
	if *choice != "" {
		figures = newTable()
		defer figures.printTotals()
	}
	for _, name := range names {
		e2e.RunVirtual(t, name, func(t *testing.T) {
			for _, r := range play(t, clusters[name]) {
				if figures != nil {
					group := cmp.Or(r.name, "basic")
					figures.add(r, group, group+"/"+r.trouble)
				}
				r.check(t)
			}
		})
	}
}

// check judges a scene. The invariant assumes right clocks, and nodes that hear each other. So a scene
// with a wrong clock has only figures, and a cut-off node is judged by its own responses.
func (r *run) check(t *testing.T) {
	name, judged := r.String(), r.all.figures
	if r.skew != 0 || r.event == cutOff {
		t.Logf("%s: %+v", name, judged)
	}
	if r.skew != 0 {
		return
	}
	if r.event == cutOff {
		name, judged = name+", the cut-off node", r.byNode[r.lastNode()].figures
	}
	judged.wantOrder(t, name)
	judged.wantServed(t, name, r.leastServed())
}

func (f figures) wantOrder(t *testing.T, name string) {
	t.Helper()
	if f.back+f.usedNonces > 0 {
		t.Errorf("%s: %d results went back, and %d pending nonces were used", name, f.back, f.usedNonces)
	}
}

func (f figures) wantServed(t *testing.T, name string, percent int) {
	t.Helper()
	if f.sent == 0 || f.served*100 < f.sent*percent {
		t.Errorf("%s: %d of %d calls were served, want at least %d %%", name, f.served, f.sent, percent)
	}
}

// leastServed is a percentage. It keeps a product from passing by refusing what it cannot order.
func (s scene) leastServed() int {
	switch {
	case s.trouble == "none":
		return 100
	case s.trouble == "overflow" && s.traffic == "busy" && s.name == "": // The limit per_ip can refuse three of four calls.
		return 15
	case s.trouble == "flaky", s.trouble == "blip", s.trouble == "slow", s.trouble == "stall":
		return 75
	case s.spare == "far-behind":
		return 40
	}
	return 60
}

func TestSampleHasEveryValue(t *testing.T) {
	missing, unknown := map[string]bool{}, slices.Clone(sample)
	for _, s := range allScenes() {
		for value := range strings.SplitSeq(s.String(), "/") {
			missing[value] = true
		}
		unknown = slices.DeleteFunc(unknown, func(name string) bool { return name == s.String() })
	}
	for value := range strings.SplitSeq(strings.Join(sample, "/"), "/") {
		delete(missing, value)
	}
	if len(missing)+len(unknown) > 0 {
		t.Errorf("the sample lacks %v, and has the unknown scenes %v", slices.Sorted(maps.Keys(missing)), unknown)
	}
}
