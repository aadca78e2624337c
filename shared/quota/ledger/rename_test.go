package ledger

import (
	"testing"

	"apiproxy.internal/shared/quota"
)

// takeAll has a node take all that a new ledger gives it, and returns its next report.
func takeAll(l *Ledger, now int64) quota.Report {
	l.Join(Member{"a", 1})
	r := quota.Report{Stocks: true}
	for range 6 {
		l.Confirm(now)
		r.Seq++
		if a, ok := l.Report(now, "a", 1, r); ok {
			r.Term, r.Stamp, r.Standby, r.Window, r.Received = a.Term, a.Stamp, a.Standby, a.Window, a.Granted
		}
	}
	r.Seq++
	return r
}

func TestRenamedWindowGetsOnlyWhatTheFormerReturns(t *testing.T) {
	const now = quota.Second
	p := quota.Params{Num: 8, Den: 1, Burst: 2, Window: quota.Second, Slots: 10}
	former, next := New(now, p, Takeover{Epoch: 1, New: true}), New(now, p, Takeover{Epoch: 1, New: true})
	r := takeAll(former, now)
	if r.Received.Tokens != 10*quota.Token {
		t.Fatalf("the node has %+v", r.Received)
	}
	next.Succeed(now, former)
	if level := next.Status(now + 5*quota.Second).Level; level != 0 {
		t.Errorf("%d are free under the new name while the node has all under the former", level)
	}
	const later = now + 5*quota.Second
	former.Moved("a")
	r.Returned, r.Standby, r.Last = r.Received, 0, true
	former.Confirm(later)
	former.Report(later, "a", 1, r)
	next.Tick(later + 1)
	if level := next.Status(later + 2*quota.Second).Level; level != 10*quota.Token {
		t.Errorf("%d are free after the node has returned all", level)
	}
}
