package simapi_test

import (
	"maps"
	"testing"
	"time"

	"apiproxy.internal/controlplane/simapi"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/status"
	"apiproxy.internal/shared/wire"
)

// discard drops the effects of a node's first report.
type discard struct{ simapi.Effects }

func (discard) Answer(string, wire.Answer) {}
func (discard) WriteMember(wire.Member)    {}
func (discard) Event(string, any)          {}

func TestPeriodRefusalsInBothReleasedForms(t *testing.T) {
	now := time.Date(2026, time.March, 1, 12, 0, 0, 0, time.UTC)
	recent := wire.PeriodRefusal{Cost: 1000, At: now.Add(-4 * time.Minute).UnixMilli()}
	old := wire.PeriodRefusal{Cost: 2000, At: now.Add(-5 * time.Minute).UnixMilli()}
	all := map[string]wire.PeriodRefusal{"recent": recent, "old": old}
	doc, _, err := config.Parse([]byte("{}"))
	if err != nil {
		t.Fatal(err)
	}
	l := simapi.NewLeader(now, simapi.Restored{Epoch: 1}, discard{})
	l.Configure(now, doc, status.Config{Revision: 1})
	l.Report(now, "a", wire.Report{Head: wire.Now(), Node: "a", Incarnation: "1", Nonce: 1, State: status.Live, Stats: &wire.Stats{Refusals: all}})

	if got := l.PeriodRefusals(now); !maps.Equal(got, map[string]wire.PeriodRefusal{"recent": recent}) {
		t.Errorf("the form of 0.5.0 returns %v, want only the last five minutes", got)
	}
	if got := l.PeriodRefusals(); !maps.Equal(got, all) {
		t.Errorf("the form of 0.6.0 returns %v, want %v", got, all)
	}
}
