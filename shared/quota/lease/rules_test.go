package lease

import (
	"testing"

	"apiproxy.internal/shared/quota"
)

// The lease runs from the sending of the report that was answered: the leader
// counts from its answer, which is later.
func TestLeaseRunsFromTheReport(t *testing.T) {
	l, f := joined(t)
	f.answer.Lease = 10 * second
	answer := f.give(l.Report(0, false), 100*quota.PerSecond, 100*quota.Token, 0)
	l.Apply(second, answer) // it was a second on its way
	if left := l.Status(second).Left; left != 9*second {
		t.Errorf("%d ms are left, want 9000", left/ms)
	}
}

// What is left of an ended lease is returned by the next report.
func TestEndedLeaseIsReturned(t *testing.T) {
	l, f := joined(t)
	f.answer.Lease = 10 * second
	l.Apply(0, f.give(l.Report(0, false), 100*quota.PerSecond, 100*quota.Token, 50*quota.Token))
	r := l.Report(10*second, false)
	if r.Returned.Rate != uint64(100*quota.PerSecond) || r.Returned.Capacity != uint64(100*quota.Token) {
		t.Errorf("returned %+v", r.Returned)
	}
}

// A newer answer that grants nothing more adds nothing: its sums were counted.
func TestSumsCountOnce(t *testing.T) {
	l, f := joined(t)
	r := l.Report(ms, false)
	for _, tokens := range []int64{quota.Token, 0, 0} {
		l.Apply(ms, f.give(r, 0, tokens, tokens))
	}
	if n := l.admits(ms); n != 1 {
		t.Errorf("admitted %d of 1", n)
	}
}
