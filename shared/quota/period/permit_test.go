package period

import (
	"testing"
	"time"

	"apiproxy.internal/shared/quota"
)

// permitBench is a ledger with estimates whose writes succeed at once.
type permitBench struct {
	*Ledger
	now    time.Time
	record quota.PeriodRecord
	seq    uint64
}

func (b *permitBench) lead(writer string) {
	b.Ledger = New(Params{Limit: 50_000 * unit, Rule: hours, Estimated: true}, writer, b.record, b.seq)
	b.Open()
}

// report returns the permit that the node has after its report.
func (b *permitBench) report(node string, r quota.PeriodReport) uint64 {
	r.Number, _ = hours(b.now)
	r.Series = 1
	b.Report(b.now, node, 1, true, r)
	if record, _, ok := b.Write(b.now); ok {
		b.record = record
		b.seq++
		b.Stored(b.now, record, b.seq)
	}
	response, _ := b.Answer(b.now, node, 1)
	return response.Permit
}

func TestOneNodeHasThePermit(t *testing.T) {
	for name, row := range map[string]struct {
		then   func(b *permitBench)
		passed bool
	}{
		"the request runs":              {func(b *permitBench) { b.report("a", quota.PeriodReport{Permit: 1, HasPermit: true}) }, false},
		"it has ended":                  {func(b *permitBench) { b.report("a", quota.PeriodReport{}) }, true},
		"another one follows":           {func(b *permitBench) { b.report("a", quota.PeriodReport{Permit: 2}) }, true},
		"the node is silent":            {func(b *permitBench) { b.now = b.now.Add(stalled / 2) }, false},
		"it stays silent":               {func(b *permitBench) { b.now = b.now.Add(2 * stalled) }, true},
		"it is dead":                    {func(b *permitBench) { b.Dead(b.now, "a") }, true},
		"a new leader has not heard it": {func(b *permitBench) { b.lead("next") }, false},
		"a new leader hears that it runs": {func(b *permitBench) {
			b.lead("next")
			b.report("b", quota.PeriodReport{Permit: 7})
			b.report("a", quota.PeriodReport{Permit: 1, HasPermit: true})
		}, false},
		"a new leader hears that it has ended": {func(b *permitBench) {
			b.lead("next")
			b.report("a", quota.PeriodReport{})
		}, true},
	} {
		t.Run(name, func(t *testing.T) {
			b := &permitBench{now: time.Date(2026, 12, 10, 12, 0, 0, 0, time.UTC)}
			b.lead("first")
			if b.report("a", quota.PeriodReport{Permit: 1}) != 1 || b.report("b", quota.PeriodReport{Permit: 7}) != 0 {
				t.Fatal("the first node should have the permit, and only that one")
			}
			row.then(b)
			b.Tick(b.now)
			if got := b.report("b", quota.PeriodReport{Permit: 7}); (got == 7) != row.passed {
				t.Errorf("the second node has permit %d", got)
			}
		})
	}
}
