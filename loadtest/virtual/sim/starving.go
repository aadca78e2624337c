package sim

import "apiproxy.internal/shared/quota"

// starving reports who has not got what it should have by the end of a run whose last
// fault is over for as long as docs/internals/limit-model.md says that it may take: each node that runs
// has an account of each limit with the newest leader, nothing is held or reserved for
// anybody else, and requests are admitted.
func (w *World) starving() {
	w.unpurged()
	r := w.store.newest()
	for _, x := range r.limits {
		w.accounted(x.name)
	}
	m := w.meters[r.main]
	if m == nil {
		return
	}
	if thin, _ := quota.Thin(m.params, len(w.nodes)); thin {
		return // by intent it serves nobody who does not wait
	}
	const last = 3 * second / bin
	got, ideal := m.sum(w.now/bin-last, w.now/bin)
	if ideal >= 20 && got < ideal/2 {
		w.fail("starved", "%s: %.0f of %.0f requests were admitted in the last seconds", m.name, got, ideal)
	}
}

// accounted looks at the accounts of a limit.
func (w *World) accounted(name string) {
	l := w.newest()
	status, ok := l.core.LimitStatus(l.time(), name)
	if !ok {
		w.fail("starved", "the leader does not know %s", name)
		return
	}
	terms := map[string]uint64{}
	for _, a := range status.Accounts {
		if a.Live {
			terms[a.ID] = a.Term
		}
		if !w.find(a.ID).up && a.Held != (quota.Holding{}) {
			w.fail("starved", "%s: %+v is held for %s, which is dead", name, a.Held, a.ID)
		}
	}
	for _, n := range w.nodes {
		if n.up && (terms[n.id] == 0 || terms[n.id] != n.member.Limits.Lease(n.look(), name).Status(n.look()).Term) {
			w.fail("starved", "%s: the leader has no account of %s", name, n.id)
		}
	}
	if status.Unknown != (quota.Holding{}) {
		w.fail("starved", "%s: %+v is reserved for nobody knows whom", name, status.Unknown)
	}
}
