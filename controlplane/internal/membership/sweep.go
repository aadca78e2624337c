package membership

import (
	"cmp"
	"slices"
	"time"

	"apiproxy.internal/shared/status"
)

// Sweep lets time pass: silent nodes become suspect and gone, suspects are probed,
// and who has been gone for long is forgotten. Call it several times a second.
func (m *Members) Sweep(now int64) (out Outcome) {
	for _, n := range m.quiet(now) {
		if n.Address == "" && m.isLost(n, now) { // there is nothing to probe
			m.markGone(n, ReasonLost, now, &out)
		}
		switch n.State {
		case status.Gone:
			if time.Duration(now-n.changed) >= m.keep() && m.mayForget(n) {
				m.forget(n, &out)
				continue
			}
			if !n.Dead() {
				m.probe(n, m.gonePause(), now, &out)
			}
		case status.Suspect:
			if silence(n, now) >= GoneAfter {
				m.markGone(n, ReasonSilent, now, &out)
				continue
			}
			m.probe(n, reprobe, now, &out)
		default:
			if silence(n, now) >= SuspectAfter {
				n.set(status.Suspect, now)
				out.tell(n, Suspect, "")
			}
			m.probe(n, reprobe, now, &out)
		}
	}
	return out
}

// missing reports whether a live node was not heard for some reports. One that drains
// closes its port while it still serves, so that says nothing of it.
func (n *member) missing(now int64) bool {
	return n.State == status.Live && silence(n, now) >= askAfter
}

func (m *Members) keep() time.Duration { return cmp.Or(m.Keep, ForgetAfter) }

// Remembers is how long a node that has fallen silent is known, at least, if there are
// fewer than MaxNodes.
func (m *Members) Remembers() time.Duration { return GoneAfter + m.keep() }

func (m *Members) mayForget(n *member) bool {
	return n.State == status.Gone && (m.MayForget == nil || m.MayForget(n.ID))
}

// quiet are the nodes about which there may be something to do, by id. Mostly there are few.
func (m *Members) quiet(now int64) (all []*member) {
	for _, n := range m.order {
		if n.State == status.Gone || n.State == status.Suspect || silence(n, now) >= SuspectAfter || n.missing(now) {
			all = append(all, n)
		}
	}
	return all
}

// probe asks for a probe unless one is under way, was a moment ago, or there is
// nothing to ask at.
func (m *Members) probe(n *member, pause time.Duration, now int64, out *Outcome) {
	if n.Address == "" || n.probing != "" || m.probes >= maxProbes {
		return
	}
	if n.probed != 0 && time.Duration(now-n.probed) < pause {
		return
	}
	m.probes++
	n.probing, n.probed = n.Incarnation, now
	out.Probes = append(out.Probes, Probe{n.ID, n.Incarnation, n.Address, n.TLS})
}

func (m *Members) unprobe(n *member) {
	if n.probing != "" {
		n.probing = ""
		m.probes--
	}
}

// forgetOldest forgets the node that has been gone longest.
func (m *Members) forgetOldest(out *Outcome) bool {
	var oldest *member
	for _, n := range m.order {
		if (oldest == nil || n.changed < oldest.changed) && m.mayForget(n) {
			oldest = n
		}
	}
	if oldest == nil {
		return false
	}
	m.forget(oldest, out)
	return true
}

func (m *Members) forget(n *member, out *Outcome) {
	m.unprobe(n)
	delete(m.nodes, n.ID)
	if i, found := m.find(n.ID); found {
		m.order = slices.Delete(m.order, i, i+1)
	}
	out.Deletes = append(out.Deletes, n.ID)
}
