package member

import (
	"slices"
	"testing"

	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/wire"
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
	if n := reports(idleAfter + quota.Tick); n < 3 {
		t.Errorf("%d reports a second when idle", n)
	}
	if n := reports(0) + reports(0) + reports(0); n != 10 {
		t.Errorf("%d reports in three seconds when idle", n)
	}
	b.Touch()
	if n := reports(0); n < 20 {
		t.Errorf("%d reports in the second after a request", n)
	}
}

func TestRequestsWakeOtherNodes(t *testing.T) {
	b := newBench(t, Saved{})
	b.activity.busy = func() bool { return false }
	b.after(2 * idleAfter)
	b.Touch()
	before := len(b.reports)
	b.after(quota.Tick)
	if !b.reports[before].Wake {
		t.Error("the first report after a request wakes nobody")
	}
	b.after(2 * idleAfter)
	before = len(b.reports)
	b.wake(b.now)
	b.after(quota.StandbyAfter)
	if sent := b.reports[before:]; len(sent) < 20 || slices.ContainsFunc(sent, func(r wire.Report) bool { return r.Wake }) {
		t.Errorf("a woken node sends %d reports in a second, or wakes others", len(sent))
	}
}

func TestReportsCausedByOneRequest(t *testing.T) {
	for _, row := range []struct{ nodes, least, most int }{{1, 17, 20}, {2, 100, 102}} {
		b := newBench(t, Saved{})
		b.activity.busy = func() bool { return false }
		led := func(span int64) {
			for range span / quota.Tick {
				b.after(quota.Tick)
				a := b.answer()
				a.Nodes = row.nodes
				b.Hear(b.now, a)
			}
		}
		led(2 * idleAfter)
		before := len(b.reports)
		b.Touch()
		led(idleAfter)
		n := len(b.reports) - before
		if n < row.least || n > row.most {
			t.Errorf("%d nodes: %d reports in five seconds, want %d to %d", row.nodes, n, row.least, row.most)
		}
	}
}
