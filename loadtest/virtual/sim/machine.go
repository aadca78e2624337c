package sim

import data "apiproxy.internal/dataplane/simapi"

// machine has the clocks that a process reads. They are shifted, and run a little
// too fast or too slow.
type machine struct {
	offset, drift int64 // drift in millionths
	set           int64 // by how much somebody has set the wall clock
	slept         int64 // by how much the monotonic clock is behind the boot clock
	paused        int64 // by how much all of them are behind
	at            int64 // the moment at which they are read
}

func (w *World) newMachine() machine {
	m := machine{offset: 1000*second + w.random.Int64N(1000*second)}
	if w.Drift {
		m.drift = w.random.Int64N(1001) - 500
	}
	return m
}

// read is the boot clock.
func (m *machine) read(now int64) int64 {
	now -= m.paused
	return m.offset + now + now/1_000_000*m.drift
}

// source is how a program of the data plane reads the clocks at m.at.
func (m *machine) source() data.ClockSource {
	return data.ClockSource{
		Read: func() (wall, mono int64) { return m.read(m.at) + m.set, m.read(m.at) - m.slept },
		Boot: func() int64 { return m.read(m.at) },
	}
}

// sleep lets the machine of a process sleep for a time.
func (w *World) sleep(p *process, d int64) {
	if p.stopped <= w.now {
		p.slept += p.read(w.now+d) - p.read(w.now) // nobody reads it before it wakes
		w.stop(p, d)
	}
}

// pause is a sleep that no clock of the machine shows: a virtual machine that is
// stopped together with its clocks.
func (w *World) pause(p *process, d int64) {
	if p.stopped <= w.now {
		p.paused += d
		w.stop(p, d)
	}
}
