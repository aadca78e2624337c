// Package clock is a node's clock. Like CLOCK_BOOTTIME it goes on while the
// machine sleeps, but reading it needs no system call.
//
// Leases and permits end at moments on which other processes rely, whether or
// not the machine sleeps. The monotonic clock stands still in sleep, and reading
// the boot clock needs a system call. But the kernel advances the wall clock by
// the time slept before any process runs again. So each reading takes the time
// from the monotonic clock and compares that with the wall clock. While their
// difference stays the same the machine has not slept. When it changes, because
// of a sleep or because somebody has set the wall clock, the boot clock decides.
//
// A Clock misses the pause of a virtual machine whose boot clock stops too. If the
// wall clock is corrected afterwards, that is one of the Jumps.
package clock

import (
	"sync"
	"sync/atomic"
)

// Tolerance is the change of that difference, in nanoseconds, from which on the
// boot clock is read. A Clock is behind the boot clock by less. It is a quarter of
// the 2 ms by which a leader counts the shortest lease longer than its node does.
const Tolerance = 500_000

// Source are the clocks of a machine, each in nanoseconds since any moment.
type Source struct {
	// Read reads the wall clock and then the monotonic one. It is called for
	// each reading of a Clock.
	Read func() (wall, mono int64)
	// Boot reads the clock that goes on in sleep. Where there is none it returns
	// the monotonic one, and a Clock stands still in sleep as well.
	Boot func() int64
}

// Clock is a clock; New makes one. All methods may be called at the same time.
type Clock struct {
	source Source
	ahead  int64 // of the boot clock over the monotonic one when the Clock was made
	start  int64 // of the monotonic clock

	distance atomic.Int64 // wall clock minus monotonic clock at the last comparison
	slept    atomic.Int64 // since the start; never more than the machine has

	mu    sync.Mutex // one comparison at a time
	jumps *Jumps     // nil = nobody watches
}

// New returns a Clock that begins with 0.
func New(source Source) *Clock {
	c := &Clock{source: source}
	r := c.compare()
	c.start, c.ahead = r.after, r.boot-r.before
	c.distance.Store(r.wall - r.before)
	return c
}

// Origin is what the boot clock showed at 0 of this Clock. The boot clock's moments
// mean the same to every process until the machine starts anew.
func (c *Clock) Origin() int64 { return c.start + c.ahead }

// Now is the time since the start of the Clock in nanoseconds, sleep included.
// It never goes back, and never passes the boot clock.
func (c *Clock) Now() int64 {
	wall, mono := c.source.Read()
	change := wall - mono - c.distance.Load() // before slept, which is stored first
	if change > Tolerance || change < -Tolerance {
		return c.Check()
	}
	return mono - c.start + c.slept.Load()
}

// Check is Now by the boot clock itself. Call it from time to time, for the case
// that somebody set the wall clock back just when the machine had slept.
func (c *Clock) Check() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	r, known := c.compare(), c.distance.Load()-c.slept.Load()
	if slept := r.boot - r.after - c.ahead; slept > c.slept.Load()+Tolerance {
		c.slept.Store(slept) // rather too short than too long
	}
	now := r.after - c.start + c.slept.Load()
	if c.jumps != nil { // before distance, which lets other readings pass
		c.jumps.record(now, r.wall-r.before-c.slept.Load()-known)
	}
	c.distance.Store(r.wall - r.before)
	return now
}

// comparison is the boot clock between two readings of the others.
type comparison struct{ wall, before, boot, after int64 }

// compare reads all clocks as nearly at once as ten attempts allow: a process may
// lose its processor between two readings.
func (c *Clock) compare() (r comparison) {
	for range 10 {
		r.wall, r.before = c.source.Read()
		r.boot = c.source.Boot()
		_, r.after = c.source.Read()
		if r.after-r.before < Tolerance/10 {
			break
		}
	}
	return r
}
