package clock

import (
	"sync/atomic"
	"time"
)

const (
	// leastJump separates jumps from the steps of time synchronization.
	leastJump = int64(time.Second)
	// keptJumps bounds the list. An older jump is added to the next, which can only overstate an age.
	keptJumps = 16
)

// Jumps records where the time of day has moved without a Clock. A jump ahead is either a sleep that
// the boot clock has missed, as in WSL2, or a wrong time of day, so no limit may rely on it.
// Safe for concurrent use.
type Jumps struct {
	offset atomic.Int64
	ahead  atomic.Pointer[[]jump] // oldest first
	last   int64                  // the last jump in either direction; only record uses it
}

type jump struct{ at, length int64 }

// Watch is New for a Clock that records its jumps in j, before a reading returns.
func (j *Jumps) Watch(source Source) *Clock {
	c := New(source)
	c.jumps = j
	return c
}

// Offset is the sum of all steps of the time of day, in both directions.
func (j *Jumps) Offset() int64 { return j.offset.Load() }

// Since is the sum of the jumps ahead after an instant of the Clock. A nil j has none.
func (j *Jumps) Since(instant int64) (sum int64) {
	if j == nil || j.ahead.Load() == nil {
		return 0
	}
	all := *j.ahead.Load()
	for i := len(all) - 1; i >= 0 && all[i].at > instant; i-- {
		sum += all[i].length
	}
	return sum
}

// record is called under the mutex of the Clock.
func (j *Jumps) record(now, step int64) {
	j.offset.Add(step)
	if max(step, -step) < leastJump {
		return
	}
	// Two services that set the clock in turn make no time pass. Any other step ahead may be a sleep.
	undoesLast := max(step+j.last, -step-j.last) < leastJump
	j.last = step
	if step < 0 || undoesLast {
		return
	}
	var all []jump
	if before := j.ahead.Load(); before != nil {
		all = append(all, *before...)
	}
	all = append(all, jump{now, step})
	if len(all) > keptJumps {
		all[1].length += all[0].length
		all = all[1:]
	}
	j.ahead.Store(&all)
}
