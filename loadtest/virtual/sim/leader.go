package sim

import (
	"maps"
	"strconv"
	"time"

	control "apiproxy.internal/controlplane/simapi"
	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/wire"
)

// leader is a control-plane process: the leader itself, and what a controller does for it.
type leader struct {
	process
	w     *World
	epoch uint64
	core  *control.Leader
	ahead bool  // a read of the newest revision is under way
	known int64 // how long the machine has slept, as far as the leader knows

	writes  int            // of members, so far
	written map[string]int // the newest of them that was stored, by node
}

// What a leader does.
const (
	tickEvery  = 20 * ms
	renewEvery = second
)

// time is the leader's time, after it was told of a sleep. Only differences count.
func (l *leader) time() time.Time {
	now := time.Unix(0, l.read(l.w.now)-l.slept)
	if d := l.slept - l.known; d > 0 {
		l.known = l.slept
		l.core.Slept(now, time.Duration(d))
	}
	return now
}

// leads reports whether the lock is a leader's, and it can reach the store.
func (w *World) leads(l *leader) bool {
	return l.up && !l.cut && !w.store.down && w.store.epoch == l.epoch
}

// StartLeader starts a leader that takes over. It needs the store.
func (w *World) StartLeader() {
	w.store.epoch++
	l := &leader{process: process{machine: w.newMachine(), up: true}, w: w, epoch: w.store.epoch, written: map[string]int{}}
	w.leaders = append(w.leaders, l)
	l.core = control.NewLeader(l.time(), w.restored(l), l)
	w.configure(l)
	w.readGossip(l)
	l.every(tickEvery, func() { l.core.Tick(l.time()) })
	l.every(renewEvery, func() { w.confirm(l) })
}

// restored is what a leader finds in the store.
func (w *World) restored(l *leader) control.Restored {
	r := control.Restored{
		Epoch: l.epoch, Promises: w.promises(), Keep: time.Duration(w.Keep),
		Periods: maps.Clone(w.store.periods), Writer: strconv.FormatUint(l.epoch, 10), TimeOfDay: w.timeOfDay,
	}
	for _, n := range w.nodes {
		if m, ok := w.store.members[n.id]; ok {
			r.Members = append(r.Members, m)
		}
	}
	r.Purges, r.Closures = w.store.purges, w.store.closures
	r.Breakers, r.Holds = map[string]wire.BreakerEntry{}, map[string]wire.Hold{}
	if w.store.breaker != nil {
		r.Breakers[providerName] = *w.store.breaker
	}
	if w.store.hold != nil {
		r.Holds[providerName] = *w.store.hold
	}
	return r
}

// receive is a leader that gets a report.
func (w *World) receive(l *leader, n *node, r wire.Report) {
	if n.only != nil && n.only != l {
		return
	}
	if w.Broken {
		r.Limits = w.forged(n, r.Limits)
	}
	l.core.Report(l.time(), n.id, r)
}

// forged makes the leader believe that its cuts have been obeyed already.
func (w *World) forged(n *node, limits map[string]quota.Report) map[string]quota.Report {
	r, named := limits[mainLimit]
	if !named {
		return limits
	}
	if int64(n.forged.Rate-r.Returned.Rate) > 0 {
		r.Returned.Rate = n.forged.Rate
	}
	n.said = r
	limits = maps.Clone(limits)
	limits[mainLimit] = r
	return limits
}

// every calls do at that interval while the process runs.
func (l *leader) every(d int64, do func()) {
	l.w.after(d, func() {
		if !l.up {
			return
		}
		if l.stopped <= l.w.now {
			do()
		}
		l.every(d, do)
	})
}

// confirm renews a leadership. The store is reached when the network is.
func (w *World) confirm(l *leader) {
	at := l.core.Moment(l.time())
	w.stores(l, func() {
		if w.leads(l) {
			w.handle(&l.process, func() { l.core.Confirmed(at, l.time()) })
		}
	})
}

// stores lets a leader use the store, if it can be reached.
func (w *World) stores(l *leader, do func()) {
	if l.cut || w.store.down {
		return
	}
	w.after(w.delay(), func() {
		if !l.cut && !w.store.down {
			do()
		}
	})
}

// Answer sends an answer.
func (l *leader) Answer(id string, a wire.Answer) {
	n := l.w.find(id)
	a = carried(l.w, a)
	if q, ok := a.Limits[mainLimit]; ok && l.w.Broken && q.TargetRate < n.said.Holding().Rate {
		n.forged.Rate = n.said.Returned.Rate + uint64(n.said.Holding().Rate-q.TargetRate)
	}
	l.w.send(&l.process, &n.process, func() { l.w.hear(n, a) })
}

// WriteMember stores a member. As in a controller, writes keep their order, and a leader
// that has lost the lead succeeds until a later one has written that entry.
func (l *leader) WriteMember(m wire.Member) {
	l.writes++
	write := l.writes
	l.w.stores(l, func() {
		if l.w.store.members[m.Node].Epoch > l.epoch || write < l.written[m.Node] {
			return
		}
		l.written[m.Node] = write
		l.w.store.members[m.Node] = m
		l.w.excuseLost(m)
		l.w.handle(&l.process, func() { l.core.MemberStored(l.time(), m) })
	})
}

// WriteClosures stores them, unless a later leader has.
func (l *leader) WriteClosures(c wire.StoredClosures) {
	l.w.stores(l, func() {
		if l.w.store.closures.Compare(c.Generation) <= 0 {
			l.w.store.closures = c
			l.w.handle(&l.process, func() { l.core.ClosuresStored(c.Generation) })
		}
	})
}

// DropMember removes a member, unless the lead is lost.
func (l *leader) DropMember(id string, _ uint64) {
	l.w.stores(l, func() {
		if l.w.store.epoch == l.epoch {
			delete(l.w.store.members, id)
		}
	})
}

// WritePeriod stores what is reserved, and finds out whether it did as soon as the store
// can be reached.
func (l *leader) WritePeriod(window string, r quota.PeriodRecord, seq uint64) {
	w := l.w
	w.after(w.delay()+w.store.flushTime, func() {
		if !l.cut && !w.store.down && w.store.periods[window].Seq == seq {
			w.excuseReleased(r)
			w.store.periods[window] = control.StoredPeriod{Record: r, Seq: seq + 1}
		}
		l.look(window)
	})
}

func (l *leader) look(window string) {
	if l.cut || l.w.store.down {
		l.w.after(100*ms, func() { l.look(window) })
		return
	}
	found := l.w.store.periods[window]
	l.w.handle(&l.process, func() { l.core.PeriodStored(l.time(), window, found) })
}

// Renew confirms the lead at once.
func (l *leader) Renew() { l.w.confirm(l) }

// Probe asks who lives at the address of a node.
func (l *leader) Probe(p control.Probe) {
	w, n := l.w, l.w.find(p.Node)
	found, who, after := control.Unclear, "", second
	switch {
	case l.cut || n.cut:
	case (!n.up || n.departing) && n.closed:
		found, after = control.NobodyHome, 2*w.delay()
	case n.up && n.stopped <= w.now:
		found, who, after = control.Answered, n.name(), 2*w.delay()
		if who != p.Incarnation {
			found = control.Restarted
		}
	}
	w.after(after, func() {
		w.handle(&l.process, func() { l.core.Probed(l.time(), p, found, who) })
	})
}

// Ahead reads the newest revision: a node runs one that this leader does not know.
func (l *leader) Ahead(uint64) {
	if l.ahead {
		return
	}
	l.ahead = true
	l.w.after(l.w.delay(), func() {
		l.ahead = false
		if !l.cut && !l.w.store.down {
			l.w.handle(&l.process, func() { l.w.configure(l) })
		}
	})
}

// WriteBreaker stores a breaker's state and tells the nodes, unless there is a newer one.
func (l *leader) WriteBreaker(provider string, e wire.BreakerEntry) {
	if provider != providerName {
		return
	}
	w := l.w
	if w.store.epoch == l.epoch {
		// A leader that finds less in the store than the nodes know stores that once more.
		told := w.provider.told
		if newer := e.Compare(told.Generation); newer < 0 || newer == 0 && told.State != "" && e.State != told.State {
			w.fail("breaker", "entry %v %s after %v %s", e.Generation, e.State, told.Generation, told.State)
		}
		w.provider.told = e
		w.provider.transitions = append(w.provider.transitions, e.State+" "+e.Cause)
	}
	w.stores(l, func() {
		if w.store.breaker != nil && w.store.breaker.Compare(e.Generation) > 0 {
			return
		}
		w.store.breaker = &e
		for _, n := range w.nodes {
			w.send(&l.process, &n.process, func() { w.impose(n, e) })
		}
	})
}

// EndHold removes a hold, and no newer one.
func (l *leader) EndHold(_ string, until time.Time) {
	l.w.stores(l, func() {
		if h := l.w.store.hold; h != nil && h.Until.Equal(until) {
			l.w.store.hold = nil
		}
	})
}

// Nobody listens.
func (*leader) Event(string, any) {}
func (*leader) Refused(string)    {}
