package clock

import (
	"sync"
	"sync/atomic"
	"testing"

	"pgregory.net/rapid"
)

const (
	ms     = int64(1e6)
	second = 1000 * ms
)

// machine is a fake one. Each reading of a clock takes a nanosecond.
type machine struct {
	wall, mono, boot int64
	stolen           []int64 // time that passes between the readings to come
	asked            int     // how often the boot clock was read
}

func (m *machine) pass(ns int64) { m.wall, m.mono, m.boot = m.wall+ns, m.mono+ns, m.boot+ns }

func (m *machine) sleep(ns int64) { m.wall, m.boot = m.wall+ns, m.boot+ns }

func (m *machine) step() {
	m.pass(1)
	if len(m.stolen) > 0 {
		m.pass(m.stolen[0])
		m.stolen = m.stolen[1:]
	}
}

func (m *machine) source() Source {
	return Source{
		Read: func() (wall, mono int64) {
			wall = m.wall
			m.step()
			mono = m.mono
			m.step()
			return wall, mono
		},
		Boot: func() int64 {
			m.asked++
			m.step()
			return m.boot
		},
	}
}

// The first reading after a sleep tells of it, before anything else has run.
func TestSleepIsSeenAtOnce(t *testing.T) {
	m := &machine{wall: 1e18, mono: 5, boot: 3600 * second}
	c := New(m.source())
	m.pass(7 * second)
	before := c.Now()
	if before < 7*second || before > 7*second+ms/10 {
		t.Fatalf("%d after 7 s", before)
	}
	m.sleep(600 * second)
	if after := c.Now() - before; after < 600*second-Tolerance || after > 600*second+ms/10 {
		t.Errorf("%d ns after a sleep of 600 s", after)
	}
	asked := m.asked
	for range 1000 {
		m.pass(ms)
		c.Now()
	}
	if m.asked != asked {
		t.Error("the boot clock is asked although nobody sleeps")
	}
}

// Who sets the wall clock moves no time.
func TestWallClockIsSet(t *testing.T) {
	m := &machine{wall: 1e18, boot: second}
	c := New(m.source())
	for _, by := range []int64{3600 * second, -7200 * second, 2 * ms, -2 * ms} {
		before := c.Now()
		m.wall += by
		if d := c.Now() - before; d < 0 || d > ms/10 {
			t.Errorf("set by %d ns: %d ns passed", by, d)
		}
		asked := m.asked
		if c.Now(); m.asked != asked {
			t.Errorf("set by %d ns: the boot clock is asked again and again", by)
		}
	}
}

// A sleep that the wall clock does not show is seen by Check.
func TestCheck(t *testing.T) {
	m := &machine{wall: 1e18, boot: second}
	c := New(m.source())
	m.sleep(60 * second)
	m.wall -= 60 * second
	if now := c.Now(); now > second {
		t.Fatalf("%d", now) // else this test shows nothing
	}
	if now := c.Check(); now < 60*second-Tolerance {
		t.Errorf("%d after a sleep of 60 s", now)
	}
}

// Whatever happens between any two readings, the clock never goes back, never
// passes the boot clock, and is never far behind it.
func TestClockProperties(t *testing.T) { rapid.Check(t, clockProperties) }

func FuzzClock(f *testing.F) { f.Fuzz(rapid.MakeFuzz(clockProperties)) }

func clockProperties(t *rapid.T) {
	m := &machine{wall: rapid.Int64Range(0, 4e18).Draw(t, "wall"), mono: rapid.Int64Range(0, 1e15).Draw(t, "mono"), boot: rapid.Int64Range(0, 1e15).Draw(t, "boot")}
	steal := func() { m.stolen = rapid.SliceOfN(rapid.Int64Range(0, 20*ms), 0, 12).Draw(t, "stolen") }
	begin := m.boot
	c := New(m.source())
	last, set := int64(0), false
	t.Repeat(map[string]func(*rapid.T){
		"pass":  func(t *rapid.T) { m.pass(rapid.Int64Range(0, 10*second).Draw(t, "ns")) },
		"sleep": func(t *rapid.T) { m.sleep(rapid.Int64Range(2*Tolerance, 1000*second).Draw(t, "ns")) },
		"set": func(t *rapid.T) {
			m.wall += rapid.Int64Range(-1000*second, 1000*second).Draw(t, "ns")
			set = true // a sleep may be hidden until Check
		},
		"steal": func(*rapid.T) { steal() },
		"check": func(*rapid.T) { m.stolen = nil; c.Check(); set = false },
		"": func(t *rapid.T) {
			first := m.boot
			now := c.Now()
			if now < last {
				t.Fatalf("%d after %d", now, last)
			}
			last = now
			if now > m.boot-begin {
				t.Fatalf("%d, the machine has run for %d", now, m.boot-begin)
			}
			if behind := first - begin - now; !set && len(m.stolen) == 0 && behind > 2*Tolerance {
				t.Fatalf("%d ns behind", behind)
			}
		},
	})
}

// One of many readers notices the sleep; none of them reads a time before it
// afterwards.
func TestManyReaders(t *testing.T) {
	var slept atomic.Int64
	source := Source{
		Read: func() (wall, mono int64) { return slept.Load(), 0 },
		Boot: slept.Load,
	}
	c := New(source)
	var readers sync.WaitGroup
	for range 4 {
		readers.Go(func() {
			for range 10_000 {
				least := slept.Load()
				if now := c.Now(); now < least-Tolerance {
					t.Errorf("%d after a sleep of %d", now, least)
					return
				}
			}
		})
	}
	for range 100 {
		slept.Add(second)
		c.Now()
	}
	readers.Wait()
}
