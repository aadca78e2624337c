package order

import (
	"cmp"
	"fmt"
	"regexp"
	"testing"

	"apiproxy.internal/loadtest/e2e"
)

func TestOrder(t *testing.T) {
	pattern, err := regexp.Compile(cmp.Or(*choice, sample))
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
					figures.add(r, "basic", "basic/"+r.trouble)
				}
				r.check(t)
			}
		})
	}
}

func (r *run) check(t *testing.T) {
	if r.all.back+r.all.usedNonces > 0 {
		t.Errorf("%v: %d results went back, and %d nonces were used", r.scene, r.all.back, r.all.usedNonces)
	}
	if least := r.leastServed(); r.all.served*100 < r.all.sent*least {
		t.Errorf("%v: %d of %d calls were served, want at least %d %%", r.scene, r.all.served, r.all.sent, least)
	}
}

// leastServed is a percentage. It keeps a product from passing by refusing what it cannot order.
func (s scene) leastServed() int {
	switch {
	case s.trouble == "none":
		return 100
	case s.trouble == "overflow":
		return 15
	case s.spare == "far-behind":
		return 40
	}
	return 65
}
