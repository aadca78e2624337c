package lease

import (
	"testing"

	"apiproxy.internal/shared/quota"
)

// thin is a lease of a thin limit, whose tokens stay with the leader. Requests cost usual.
func thin(t *testing.T, usual int64) (*Lease, *leader) {
	l, f := joined(t)
	f.answer.Wait, f.answer.Usual, f.answer.Reserve = 4*quota.Delay, usual, 0
	l.Apply(0, f.give(l.Report(0, false), 0, 0, 0))
	return l, f
}

func (l *Lease) ask(t *testing.T, now, tokens int64) *Ask {
	t.Helper()
	d := l.bucket.TakeAmount(now, tokens*quota.Token)
	a := l.Queue(now, tokens*quota.Token, d, Turn{Arrived: now})
	if d.OK || a == nil {
		t.Fatalf("%d tokens: %+v, and no use in waiting", tokens, d)
	}
	return a
}

func served(a *Ask) bool {
	select {
	case <-a.Done():
		return true
	default:
		return false
	}
}

// Who waits first is served first, with all that he wants. The leader is told what each
// of them costs, and what is left over goes back.
func TestAsks(t *testing.T) {
	l, f := thin(t, 50*quota.Token)
	asks := []*Ask{l.ask(t, ms, 60), l.ask(t, ms, 3000), l.ask(t, ms, 20), l.ask(t, ms, 60)}
	r := l.Report(2*ms, true)
	if len(r.Waits) != 4 || r.Waits[1] != 3000*quota.Token || r.Rejected() != 0 {
		t.Errorf("reported %v, and %d rejected", r.Waits, r.Rejected())
	}
	l.Apply(3*ms, f.give(r, 0, 100*quota.Token, 100*quota.Token))
	for i, want := range []bool{true, false, true, false} {
		a := asks[i]
		if got := served(a); got != want || a.End().OK != want {
			t.Errorf("request %d: served %v, want %v", i, got, want)
		}
		if want && a.At() != 3*ms {
			t.Errorf("request %d was served at %d", i, a.At())
		}
	}
	if r := l.Report(50*ms, false); r.Returned.Tokens != 20*quota.Token || len(r.Waits) > 0 || r.Rejected() != 2 {
		t.Errorf("returned %+v, waiting %v, %d rejected", r.Returned, r.Waits, r.Rejected())
	}
}

// Tokens that come between a refusal and the asking are not missed.
func TestAskAfterTheTokensCame(t *testing.T) {
	l, f := thin(t, quota.Token)
	d := l.bucket.Take(ms)
	l.Apply(2*ms, f.give(l.Report(ms, true), 0, quota.Token, quota.Token))
	if a := l.Queue(3*ms, quota.Token, d, Turn{Arrived: 3 * ms}); !served(a) {
		t.Error("it waits although there is a token")
	}
}

// A report that left before the request stood in the queue does not name its cost, so
// another one is asked for.
func TestAskIsReported(t *testing.T) {
	l, _ := thin(t, quota.Token)
	d := l.bucket.Take(ms)
	l.Report(ms, true)
	l.Queue(ms, quota.Token, d, Turn{Arrived: ms})
	if l.UrgentAt(quota.Tick) > ms+waitGap {
		t.Error("nobody learns of it")
	}
}

// The first requests to a limit that is new at this node wait for its first share and, where
// the tokens stay with the leader, until that has heard of them. Without a leader that ends
// soon.
func TestAsksOfANewLimit(t *testing.T) {
	l := New(0, nil)
	a := l.ask(t, ms, 1)
	f := newLeader()
	f.answer.Wait, f.answer.Usual, f.answer.Reserve = 4*quota.Delay, quota.Token, 0
	for now := 2 * ms; now < 4*ms; now += ms { // its term, and how the limit stands
		if !l.Apply(now, f.give(l.Report(now, true), 0, 0, 0)) {
			t.Error("nothing tells the leader what the request wants")
		}
		l.ask(t, now, 1)
	}
	r := l.Report(4*ms, true)
	if l.Apply(5*ms, f.give(r, 0, quota.Token, quota.Token)); len(r.Waits) != 3 || !served(a) || !a.End().OK {
		t.Errorf("told %v, served %v", r.Waits, served(a))
	}
	alone := New(0, nil)
	if alone.Queue(quota.Second, quota.Token, alone.bucket.Take(quota.Second), Turn{Arrived: quota.Second}) != nil {
		t.Error("it waits for a leader that is not there")
	}
}

// Where the leader lends nothing, there is no use in waiting.
func TestNoUseInAsking(t *testing.T) {
	l, f := joined(t)
	l.Apply(0, f.give(l.Report(0, false), 0, 0, 0))
	if l.Queue(ms, quota.Token, l.bucket.Take(ms), Turn{Arrived: ms}) != nil {
		t.Error("it waits")
	}
}

// What was spent beyond what there was is told, and paid by what comes next.
func TestOwed(t *testing.T) {
	l, f := thin(t, quota.Token)
	w := NewBucketWindow(l.bucket, l)
	l.Apply(ms, f.give(l.Report(ms, true), 0, 5*quota.Token, 5*quota.Token))
	c, d := w.Take(ms, 5000)
	if !d.OK || d.Remaining != 0 {
		t.Fatalf("%+v", d)
	}
	c.Settle(ms, 8500)
	r := l.Report(2*ms, true)
	if r.Owed != 3500*micro {
		t.Errorf("owes %d", r.Owed)
	}
	l.Apply(3*ms, f.give(r, 0, 4*quota.Token, 4*quota.Token))
	if _, d := w.Take(3*ms, 501); d.OK {
		t.Error("the debt is forgotten")
	}
	if _, d := w.Take(3*ms, 500); !d.OK {
		t.Error("more than the debt was taken")
	}
	c.Settle(4*ms, 0) // it was for nothing, and the room for it was handed back with a report
	if r := l.Report(50*ms, false); r.Refunded+r.Returned.Tokens != 8500*micro {
		t.Errorf("what was not spent is missing: %+v", r)
	}
}
