package lease

import (
	"sync"
	"sync/atomic"
	"testing"

	"apiproxy.internal/shared/quota"
)

// Units that move between the leader's pool and the node are neither missed nor counted twice.
func TestUnitsInTransferCountOnce(t *testing.T) {
	const total, moved = 1_000_000, 400_000
	p := NewPeriod(0, make(chan struct{}, 1), true)
	response := quota.PeriodAnswer{Number: 1, Left: 3600 * quota.Second, Rest: total}
	p.Apply(0, 0, response)

	var done atomic.Bool
	var leader sync.WaitGroup
	defer leader.Wait()
	leader.Go(func() {
		defer done.Store(true)
		response.Rest -= moved
		for range 20_000 {
			response.Granted += moved
			p.Apply(0, 0, response)
			p.Report(0, true) // The node keeps nothing, so the units go back.
		}
	})
	var wrong, spent int
	for last := false; !last; {
		last = done.Load()
		if _, d := p.take(0, 0); d.Remaining != total/1000 {
			wrong++
		}
		if p.Spent(0, total) || p.needsReset(0, total) {
			spent++
		}
	}
	if wrong > 0 || spent > 0 {
		t.Errorf("the rest was wrong %d times, and the period seemed spent %d times", wrong, spent)
	}
}

// After a crash, the response to the last request may free the unaccounted units.
func TestRequestWaitsForCountAfterCrash(t *testing.T) {
	const unit, hour = 1000, 3600 * second
	for name, row := range map[string]struct {
		unaccounted int64
		freed       int64
		waits       bool
	}{
		"the count frees the units":  {3 * unit, unit, true},
		"the count confirms the use": {3 * unit, 0, true},
		"nothing is unaccounted":     {0, 0, false},
	} {
		t.Run(name, func(t *testing.T) {
			p := NewPeriod(0, nil, false)
			w := NewPeriodWindow(p)
			response := quota.PeriodAnswer{Number: 1, Left: hour, Granted: unit, Unsettled: row.unaccounted}
			p.Apply(ms, ms, response)
			last, _ := w.Take(2*ms, unit)
			_, refusal := w.Take(2*ms, unit)
			if soon := refusal.RetryAfter == second; refusal.OK || soon != row.waits {
				t.Fatalf("while the last request is in flight: %+v", refusal)
			}
			ask := w.Queue(2*ms, unit, refusal, Turn{Arrived: 2 * ms, Deadline: 5 * second})
			if (ask != nil) != row.waits {
				t.Fatalf("queued: %t, want %t", ask != nil, row.waits)
			}
			if ask == nil {
				return
			}
			p.Apply(50*ms, 50*ms, response)
			w.Tell(150*ms, Told{Begin: 2 * ms, Cost: unit, HasLimit: true})
			last.Settle(150*ms, unit)
			p.Apply(151*ms, 149*ms, response)
			if ask.Poll(151*ms) == 0 {
				t.Fatal("the request is refused before the leader has the count")
			}
			response.Granted += row.freed
			response.Unsettled = 0
			p.Apply(152*ms, 151*ms, response)
			if ask.Poll(152*ms) != 0 {
				t.Fatal("the request still waits after the count")
			}
			if d := ask.End(); d.OK != (row.freed > 0) || (!d.OK && d.RetryAfter < hour/2) {
				t.Errorf("after the count: %+v", d)
			}
		})
	}
}
