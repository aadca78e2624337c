package member

import (
	"testing"

	"apiproxy.internal/shared/quota"
)

func TestIdleNodeReportsLessOften(t *testing.T) {
	b, busy := newBench(t, Saved{}), true
	b.activity.busy = func() bool { return busy }
	reports := func(after int64) int {
		b.after(after)
		before := len(b.reports)
		b.after(quota.StandbyAfter)
		return len(b.reports) - before
	}
	if n := reports(2 * idleAfter); n != 20 {
		t.Errorf("%d reports a second with a request in flight", n)
	}
	busy = false
	if n := reports(idleAfter + quota.Tick); n != 5 {
		t.Errorf("%d reports a second when idle", n)
	}
	b.Touch()
	if n := reports(0); n < 20 {
		t.Errorf("%d reports in the second after a request", n)
	}
}
