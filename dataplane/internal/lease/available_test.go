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
