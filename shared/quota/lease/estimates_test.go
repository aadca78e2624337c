package lease

import (
	"testing"

	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/quota/limit"
)

// Tokens on their way back to the pool are in neither the node's bucket nor the leader's figures.
// The estimated wait has to include them, or a request is refused although the limit is unused.
func TestWaitCountsTokensThatReturnToThePool(t *testing.T) {
	const burst, cost = 100 * quota.Token, 90 * quota.Token
	refund := func(t *testing.T, w *Window) {
		charge, d := w.Take(3*ms, cost/micro)
		if !d.OK {
			t.Fatalf("the loan is not usable: %+v", d)
		}
		charge.Settle(3*ms, 0)
	}
	for name, giveBack := range map[string]func(*testing.T, *Window){
		"an unused loan":       func(_ *testing.T, w *Window) { w.lease.Report(4*ms, false) },
		"an unreported refund": refund,
		"a reported refund": func(t *testing.T, w *Window) {
			refund(t, w)
			w.lease.Report(4*ms, true)
		},
	} {
		t.Run(name, func(t *testing.T) {
			l, f := thin(t, quota.Token)
			w := NewBucketWindow(l.bucket, l)
			w.ExpectRefunds()
			f.answer.Stamp, f.answer.Life, f.answer.Pace, f.answer.Spare = 1, quota.Second, quota.PerSecond, burst-cost
			earlier := l.Report(ms, true)
			l.Apply(2*ms, f.give(earlier, 0, cost, cost))
			giveBack(t, w)
			if wait := w.Estimate(5*ms, cost/micro, Turn{Arrived: 5 * ms}); wait != 0 {
				t.Errorf("the wait is %d ms", wait/ms)
			}

			l.Apply(6*ms, f.give(earlier, 0, 0, 0))
			ask := w.Queue(6*ms, cost/micro, limit.Decision{}, Turn{Arrived: 6 * ms, Deadline: 20 * second})
			if ask == nil {
				t.Fatal("the request is refused after another response to the earlier report")
			}
			ask.End()

			// The leader has the tokens back, and has lent them to another node.
			l.Apply(7*ms, f.give(l.Report(7*ms, true), 0, 0, 0))
			if wait := w.Estimate(7*ms, cost/micro, Turn{Arrived: 7 * ms}); wait/ms != 80_000 {
				t.Errorf("after the leader's response the wait is %d ms, want 80 s", wait/ms)
			}
		})
	}
}

// The turns of other nodes keep a new request out of the queue, but not one that the provider has
// throttled. That one is refused only if its own cost takes too long.
func TestThrottledRequestIsNotRefusedForOtherNodes(t *testing.T) {
	const cost = 2 * quota.Token // takes two seconds
	for name, row := range map[string]struct {
		turn  Turn
		wait  int64
		queue bool
	}{
		"new":                {Turn{Deadline: 5 * second}, 6 * second, false},
		"throttled":          {Turn{Deadline: 5 * second, Repeats: true}, 2 * second, true},
		"throttled too late": {Turn{Deadline: second, Repeats: true}, 2 * second, false},
	} {
		t.Run(name, func(t *testing.T) {
			l, f := thin(t, quota.Token)
			w := NewBucketWindow(l.bucket, l)
			f.answer.Stamp, f.answer.Life, f.answer.Pace = 1, quota.Second, quota.PerSecond
			f.answer.Rivals, f.answer.Backlog = 2, 2*cost
			l.Apply(2*ms, f.give(l.Report(2*ms, true), 0, 0, 0))
			if wait := w.Estimate(2*ms, cost/micro, row.turn); wait/ms != row.wait/ms {
				t.Errorf("the wait is %d ms, want %d", wait/ms, row.wait/ms)
			}
			ask := w.Queue(2*ms, cost/micro, limit.Decision{}, row.turn)
			if (ask != nil) != row.queue {
				t.Errorf("queued: %t, want %t", ask != nil, row.queue)
			}
		})
	}
}
