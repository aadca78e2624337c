package tally

import (
	"strconv"
	"testing"

	"apiproxy.internal/dataplane/internal/metering/price"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/wire"
)

func use(t *Tally, caller string) {
	var parts price.Parts
	parts.Add(26*config.Unit, 0)
	t.For(caller).Charge(&parts, 26*config.Unit)
	t.For(caller).Close(&parts, 0, 0)
}

func thousandCallers() (*Book, *Tally) {
	b := new(Book)
	t := b.Of("p", "p/main", "plan", "CU", []string{"eth_call"})
	for i := range 1000 {
		use(t, "caller-"+strconv.Itoa(i))
	}
	return b, t
}

func TestIdleCallersLeaveReports(t *testing.T) {
	t.Parallel()
	b, tally := thousandCallers()
	use(tally, "")
	b.Report(0, true)
	if _, callers := b.Report(2*idleAfter, false); len(callers) != 1000 {
		t.Errorf("%d callers are reported while no leader has heard of them, want 1000", len(callers))
	}
	for i := range 50 {
		use(tally, "caller-"+strconv.Itoa(i))
	}
	if usage, callers := b.Report(4*idleAfter, true); len(callers) != 50 || callers[0].Requests != 2 || len(usage) != 1 || usage[0].Requests != 1051 {
		t.Errorf("%d callers, want 50; in all %+v", len(callers), usage)
	}
	use(tally, "caller-999")
	want := wire.Usage{Provider: "p", Account: "p/main", Plan: "plan", Caller: "caller-999", Series: 1001, Requests: 1, Charged: 26_000}
	if _, callers := b.Report(6*idleAfter, true); len(callers) != 1 || callers[0] != want {
		t.Errorf("after idling: %+v, want %+v", callers, want)
	}
}

func TestNoRuleIsReportedAsControllersKnowIt(t *testing.T) {
	t.Parallel()
	b := new(Book)
	var parts price.Parts
	parts.Add(config.Unit, price.NoRule)
	b.Of("p", "p/main", "plan", "CU", []string{"eth_call", config.PushedRule}).For("").Charge(&parts, config.Unit)
	if usage, _ := b.Report(0, true); len(usage) != 1 || usage[0].Rule != config.MaxCosts || usage[0].Name != "" {
		t.Errorf("%+v, want the rule %d", usage, config.MaxCosts)
	}
}

func BenchmarkRequest(b *testing.B) {
	_, tally := thousandCallers()
	b.ReportAllocs()
	for b.Loop() {
		use(tally, "caller-500")
	}
}
