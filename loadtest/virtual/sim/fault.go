package sim

import (
	"slices"

	"apiproxy.internal/shared/quota"
)

func (w *World) newest() *leader { return w.leaders[len(w.leaders)-1] }

// KillLeader crashes the newest leader.
func KillLeader(w *World) { w.newest().up = false }

// NewLeader starts a leader beside the old one, if that still runs.
func NewLeader(w *World) { w.StartLeader() }

// StopLeader stops the newest leader for a time.
func StopLeader(d int64) func(*World) {
	return func(w *World) { w.stop(&w.newest().process, d) }
}

// Cut takes node i off the network; all nodes for -1.
func Cut(i int, cut bool) func(*World) {
	return func(w *World) {
		for j, n := range w.nodes {
			if i < 0 || i == j {
				n.cut = cut
				w.connect(n)
			}
		}
	}
}

// CutLeader takes the newest leader off the network and the store.
func CutLeader(cut bool) func(*World) {
	return func(w *World) { w.newest().cut = cut }
}

// Store puts all that is stored out of reach, or back, while messages pass.
func Store(reach bool) func(*World) {
	return func(w *World) { w.store.down = !reach }
}

// Slow lets each message from node i take up to slow longer, and each to it up to
// late, 7/8 of that at least; of all nodes for -1.
func Slow(i int, slow, late int64) func(*World) {
	return func(w *World) {
		for j, n := range w.nodes {
			if i < 0 || i == j {
				n.slow, n.late = slow, late
			}
		}
	}
}

// Mute loses what node i sends, while it hears all.
func Mute(i int, mute bool) func(*World) {
	return func(w *World) { w.nodes[i].mute = mute }
}

// SleepNode lets the machine of node i sleep for a time: its processes do not run,
// and its monotonic clock stands still.
func SleepNode(i int, d int64) func(*World) {
	return func(w *World) { w.sleep(&w.nodes[i%len(w.nodes)].process, d) }
}

// SleepLeader lets the machine of the newest leader sleep for a time.
func SleepLeader(d int64) func(*World) {
	return func(w *World) { w.sleep(&w.newest().process, d) }
}

// PauseNode stops the machine of node i together with all its clocks.
func PauseNode(i int, d int64) func(*World) {
	return func(w *World) { w.pause(&w.nodes[i%len(w.nodes)].process, d) }
}

// SetClock sets the wall clock of node i's machine forward, or back.
func SetClock(i int, by int64) func(*World) {
	return func(w *World) { w.nodes[i%len(w.nodes)].set += by }
}

// StopNode stops node i for a time.
func StopNode(i int, d int64) func(*World) {
	return func(w *World) { w.stop(&w.nodes[i%len(w.nodes)].process, d) }
}

// KillNode crashes node i. With proof its address refuses connections from then on,
// else its machine is gone, too.
func KillNode(i int, proof bool) func(*World) {
	return func(w *World) {
		n := w.nodes[i%len(w.nodes)]
		n.up, n.balanced, n.closed = false, false, proof
	}
}

// RestartNode starts node i again. It goes on with its saved leases if it finds no leader
// and nothing says that they are not its own.
func RestartNode(i int) func(*World) {
	return func(w *World) {
		if n := w.nodes[i%len(w.nodes)]; !n.up && n.arrives > w.now+second/2 {
			w.at(n.arrives, func() { RestartNode(i)(w) }) // so late a report would prove that both processes run
		} else if !n.up {
			w.boot(n)
			n.balanced = true
		}
	}
}

// DrainNode lets node i leave: its share goes back in one message, twice.
func DrainNode(i int) func(*World) {
	return func(w *World) {
		n := w.nodes[i%len(w.nodes)]
		if !n.up {
			return
		}
		n.balanced, n.closed = false, true
		if w.Kind != Leases {
			n.up = false
			return
		}
		w.handle(&n.process, func() {
			n.left = true
			n.member.Leave(n.time())
			w.after(10*ms, func() {
				if n.up {
					n.member.Leave(n.time())
				}
				n.up = false
			})
		})
	}
}

// Join starts another node.
func Join(w *World) { w.AddNode() }

// Change configures the main limit anew. It has no effect while there is none.
func Change(p quota.Params) func(*World) {
	return func(w *World) {
		w.publish(func(r *revision) {
			for i := range r.limits {
				if r.limits[i].name == r.main {
					r.limits[i].params = p
				}
			}
		})
		for _, n := range w.nodes {
			if w.Kind != Leases {
				n.plain.configure(w)
			}
		}
	}
}

// TakeOut takes the main limit out of the configuration.
func TakeOut(w *World) {
	w.publish(func(r *revision) {
		r.limits = slices.DeleteFunc(r.limits, func(x named) bool { return x.name == r.main })
		r.main = ""
	})
}

// PutBack puts a main limit under a name in the place of the one there is, if any.
func PutBack(name string, p quota.Params) func(*World) {
	return func(w *World) {
		w.publish(func(r *revision) {
			r.limits = slices.DeleteFunc(r.limits, func(x named) bool { return x.name == r.main || x.name == name })
			r.limits, r.main = append(r.limits, named{name, p}), name
		})
	}
}

// RestoreRevision publishes the revision again that was in force i ago.
func RestoreRevision(i int) func(*World) {
	return func(w *World) {
		w.publish(func(r *revision) {
			old := w.store.history[max(0, len(w.store.history)-1-i)]
			r.limits, r.main = slices.Clone(old.limits), old.main
		})
	}
}

// Recover ends all faults: the network is whole, and a leader leads.
func Recover(w *World) {
	for _, n := range w.nodes {
		n.deaf = false
	}
	w.store.down = false
	Cut(-1, false)(w)
	Slow(-1, 0, 0)(w)
	for i := range w.nodes {
		Mute(i, false)(w)
	}
	for _, l := range w.leaders {
		l.cut = false
	}
	if l := w.newest(); !l.up || l.stopped > w.now {
		w.StartLeader()
	}
}

func wider(a, b quota.Params) quota.Params {
	if b.Rate() > a.Rate() {
		a.Num, a.Den = b.Num, b.Den
	}
	a.Burst = max(a.Burst, b.Burst)
	return a
}

// CutOldLeaders takes all leaders but the newest off the network, or back.
func CutOldLeaders(cut bool) func(*World) {
	return func(w *World) {
		for _, l := range w.leaders {
			l.cut = cut && l != w.newest()
		}
	}
}
