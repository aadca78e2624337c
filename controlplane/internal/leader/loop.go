package leader

import (
	"context"
	"sync"
	"time"

	"apiproxy.internal/shared/host"
)

const tickEvery = 20 * time.Millisecond

// Waking up costs more than a tick, so due ticks run after the next message. Without one, the loop
// wakes after busySteps ticks, which is longer than a busy node's interval between reports. It waits
// for idleSteps while all nodes are idle, with fewer than idleWorks messages a second each.
const (
	busySteps = 3
	idleSteps = 10
	idleWorks = 8
)

// Loop gives a Leader its one goroutine. Safe for simultaneous use.
type Loop struct {
	leader *Leader
	work   chan func(*Leader, time.Time)
	ended  chan struct{}
	stop   context.CancelFunc
	once   sync.Once

	told     uint64 // progress of the leader; of the loop's goroutine
	mu       sync.Mutex
	progress chan struct{} // closed and replaced when there is some; guarded by mu

	slept func() time.Duration // how long the machine has slept since it was started
	known time.Duration        // how much of that the leader knows
}

// backlog is how many pieces of work may wait. Reports beyond it are dropped:
// the next one says it all again.
const backlog = 4096

// Run starts the loop on h, or on the real machine if h is nil.
func Run(h host.Host, l *Leader) *Loop {
	if h == nil {
		return run(l, host.Slept)
	}
	began := time.Now()
	return run(l, func() time.Duration { return time.Duration(h.BootClock()) - time.Since(began) })
}

func run(l *Leader, slept func() time.Duration) *Loop {
	ctx, stop := context.WithCancel(context.Background())
	loop := &Loop{leader: l, work: make(chan func(*Leader, time.Time), backlog), ended: make(chan struct{}), stop: stop, progress: make(chan struct{}), slept: slept, known: slept()}
	go loop.run(ctx)
	return loop
}

func (l *Loop) run(ctx context.Context) {
	defer close(l.ended)
	timer := time.NewTimer(tickEvery)
	defer timer.Stop()
	ticked := time.Now()
	for works, steps := 0, 1; ; {
		select {
		case <-ctx.Done():
			return
		case f := <-l.work:
			f(l.leader, l.now())
			works++
		case <-timer.C:
		}
		if due := int(time.Since(ticked) / tickEvery); due > 0 {
			ticked = ticked.Add(time.Duration(due) * tickEvery)
			for range min(due, steps) {
				l.leader.Tick(l.now())
				if l.leader.ticks%ticksPerSecond == 0 {
					if steps = busySteps; l.leader.present > 0 && works < idleWorks*(l.leader.present+1) {
						steps = idleSteps
					}
					works = 0
				}
			}
			timer.Reset(time.Until(ticked.Add(time.Duration(steps) * tickEvery)))
		}
		if l.leader.progress != l.told {
			l.told = l.leader.progress
			l.tell()
		}
	}
}

func (l *Loop) tell() {
	l.mu.Lock()
	defer l.mu.Unlock()
	close(l.progress)
	l.progress = make(chan struct{})
}

// Progress is closed when the leader has learned of something that an operator may
// wait for: a revision or a purge has come to a node or was refused, a node has come
// or gone, a lowered limit is in force.
func (l *Loop) Progress() <-chan struct{} {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.progress
}

// leastSleep is what counts as a sleep.
const leastSleep = time.Millisecond

// now is the time, after the leader was told of a sleep.
func (l *Loop) now() time.Time {
	now := time.Now()
	if d := l.slept() - l.known; d >= leastSleep {
		l.known += d
		l.leader.Slept(now, d)
	}
	return now
}

// Do runs f in the loop and waits for it. It reports false, and f may not have
// run, if ctx or the loop ended first.
func (l *Loop) Do(ctx context.Context, f func(*Leader, time.Time)) bool {
	done := make(chan struct{})
	select {
	case l.work <- func(leader *Leader, now time.Time) { f(leader, now); close(done) }:
	case <-ctx.Done():
		return false
	case <-l.ended:
		return false
	}
	select {
	case <-done:
		return true
	case <-ctx.Done():
		return false
	case <-l.ended:
		return false
	}
}

// Offer runs f in the loop soon, or never if too much waits already. It does not
// block.
func (l *Loop) Offer(f func(*Leader, time.Time)) bool {
	select {
	case l.work <- f:
		return true
	default:
		return false
	}
}

// Stop ends the loop and waits for it. Idempotent.
func (l *Loop) Stop() {
	l.once.Do(l.stop)
	<-l.ended
}
