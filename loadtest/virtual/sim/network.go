package sim

import "apiproxy.internal/shared/wire"

// process is what nodes and leaders have in common.
type process struct {
	machine
	up      bool
	cut     bool  // from the network
	mute    bool  // what it sends is lost, it hears all
	deaf    bool  // what it is sent is lost, all hear it
	slow    int64 // what it sends takes up to that much longer, 7/8 of it at least
	late    int64 // and what it hears
	stopped int64 // until then, as by SIGSTOP
	arrives int64 // its last message
	pending []func()
}

// handle runs do in the process: now, when it goes on, or never.
func (w *World) handle(p *process, do func()) {
	switch {
	case !p.up:
	case p.stopped > w.now:
		p.pending = append(p.pending, do)
	default:
		do()
	}
}

// stop stops a process for a time.
func (w *World) stop(p *process, d int64) {
	p.stopped = max(p.stopped, w.now+d)
	w.at(p.stopped, func() {
		if p.stopped > w.now {
			return
		}
		pending := p.pending
		p.pending = nil
		// What is done first then is chance: a request may be served before the loops run again.
		w.random.Shuffle(len(pending), func(i, j int) { pending[i], pending[j] = pending[j], pending[i] })
		for _, do := range pending {
			if p.up {
				do()
			}
		}
	})
}

// delay is a message's one way, or the store's answer.
func (w *World) delay() int64 {
	d := w.DelayMin + w.random.Int64N(w.DelayMax-w.DelayMin+1)
	if w.Uneven && w.random.IntN(10) > 0 {
		d = d/20 + 1
	}
	return d
}

// send carries a message from one process to another.
func (w *World) send(from, to *process, do func()) {
	w.messages++
	copies := 1
	if w.Loss > 0 && w.random.Float64() < w.Loss {
		copies = 0
	}
	if w.Twice > 0 && w.random.Float64() < w.Twice {
		copies++
	}
	for range copies {
		d := w.delay()
		if slow := from.slow + to.late; slow > 0 {
			d += slow - w.random.Int64N(slow/8)
		}
		if w.Late > 0 && w.random.Float64() < w.Late {
			d += w.random.Int64N(5 * second)
		}
		if from.cut || from.mute || to.cut || to.deaf {
			continue
		}
		from.arrives = max(from.arrives, w.now+d)
		w.after(d, func() {
			if !to.cut {
				w.handle(to, do)
			}
		})
	}
}

// carried is a message as it is read at the other end.
func carried[T wire.Message](w *World, m T) T {
	if !w.Encoded {
		return m
	}
	read, err := wire.Decode[T](wire.Encode(m))
	if err != nil {
		w.fail("wire", "%v", err)
	}
	return read
}
