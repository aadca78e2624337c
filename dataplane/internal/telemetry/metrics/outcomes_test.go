package metrics

import (
	"testing"

	"apiproxy.internal/dataplane/internal/outcome"
)

func TestEndingsCoverTheWindowOfTheRates(t *testing.T) {
	n := New(Info{})
	p := n.Provider("up")
	p.Observe(Observation{Status: 429, Caller: "job", Cause: outcome.CauseBudget})
	for tick := range int64(rateTicks + 2) {
		n.Tick(tick + 1)
		got, want := p.Endings()[Ending{Caller: "job", Cause: outcome.CauseBudget, Status: 429}], p.Stats().Recent.Requests
		if got != want {
			t.Errorf("tick %d: %d endings of %d requests", tick, got, want)
		}
	}
	if len(p.endings.rows) != 0 {
		t.Errorf("%d idle rows are kept", len(p.endings.rows))
	}
}
