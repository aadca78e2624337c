package period

import (
	"slices"
	"testing"
	"time"

	"apiproxy.internal/shared/quota"
)

// served reports whether a request gets its unit.
func (b *bench) served() bool { return b.spend(1) }

func TestCountersAreTriedAgain(t *testing.T) {
	b := newBench(t)
	b.spend(10)
	b.told(1000, 1, 0)
	var at []int
	for s := range 40 {
		if b.served() {
			at = append(at, s)
			b.told(1000, 1, 0)
		}
		b.after(time.Second)
	}
	if !slices.Equal(at, []int{5, 15, 35}) {
		t.Errorf("trials at %v", at)
	}
	b.l.TryNow(b.now)
	if !b.served() {
		t.Fatal("no trial on request")
	}
	b.told(13, 1, 0)
	b.want("the provider has corrected itself", 14, 0)
}

func TestNoTrialBeyondOwnLimit(t *testing.T) {
	for name, spend := range map[string]func(*bench){
		"our own count":        func(b *bench) { b.spend(1000); b.told(1500, 1, 0) },
		"an operator's figure": func(b *bench) { b.l.SetUsed(b.now, 1000*unit) },
		"a usage probe":        func(b *bench) { b.report(&quota.PeriodCount{Used: 1000 * unit, Probe: true}) },
	} {
		b := newBench(t)
		spend(b)
		b.after(time.Minute)
		if b.served() {
			t.Errorf("spent by %s, and served", name)
		}
	}
}
