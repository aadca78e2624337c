package period

import (
	"testing"
	"time"

	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/quota/period/internal/standby"
)

// After a restore, the former name may be the only one that the leader accepts from a node.
func TestANodeLearnsLaterUseUnderAFormerName(t *testing.T) {
	const former, current = "window/p/a/month", "window/p/b/month"
	s := newShelf()
	s.Configure(s.now, layout(t, "p/a=X"))
	s.spend(former, 20)
	s.Configure(s.now, layout(t, "p/b=X"))
	report := quota.PeriodReport{Series: 2, Number: s.Ledger(former).period.Number, Idle: true}
	s.Ledger(former).Report(s.now, "other", 1, true, report)
	s.Ledger(current).SetUsed(s.now, 27*unit)
	s.now = s.now.Add(50 * time.Millisecond)
	response, sent := s.Ledger(former).Report(s.now, "other", 1, true, report)
	if !sent || response.Carried < 7*unit {
		t.Errorf("sent is %v: %+v", sent, response)
	}
}

func TestAShareUnderANameThatItsNodeHasForgottenIsUnaccounted(t *testing.T) {
	const former, current = "window/p/a/month", "window/p/b/month"
	s := newShelf()
	s.Configure(s.now, layout(t, "p/a=X"))
	s.spend(former, 20)
	record := quota.PeriodRecord{Promises: &[]quota.PromiseEntry{{Node: "replaced", Ceiling: 3 * unit}}}
	s.Ledger(former).standby = standby.New(record, s.Ledger(former).process)
	s.Configure(s.now, layout(t, "p/b=X"))
	s.Ledger(current).Report(s.now, "replaced", 2, true, quota.PeriodReport{Series: 2, Idle: true})
	s.Ledger(former).MarkAbsent(func(string) (gone, dead bool) { return false, false })
	if got := s.Ledger(current).Status(s.now); got.Unaccounted != 3*unit {
		t.Errorf("%+v", got)
	}
}

// No leader has told the node of that standby use, so its total under the former name cannot include it.
func TestARepairedFormerNameAddsToUncountedStandbyUse(t *testing.T) {
	const former, current = "window/p/a/month", "window/p/b/month"
	s := newShelf()
	s.Configure(s.now, layout(t, "p/a=X"))
	number := s.Ledger(former).Status(s.now).Number
	s.Configure(s.now, layout(t, "p/b=X"))
	onStandby := quota.PeriodReport{Series: 2, Number: number, Standby: &quota.PromiseReport{Holder: "file", Drawn: 30 * unit}}
	s.Ledger(current).Report(s.now, "one", 1, false, onStandby)
	s.Ledger(former).Repair(s.now, quota.PeriodReport{Number: number, Total: 20 * unit})
	if got := s.Ledger(current).Status(s.now).Used; got != 50*unit {
		t.Errorf("%d thousandths are used, want 50 units", got)
	}
}
