package member

import (
	"maps"
	"math"

	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/quota/lease"
	"apiproxy.internal/shared/wire"
)

// Saved are the leases that a node may go on with which is started again while the
// controller is away.
type Saved struct {
	Holder string                 // the incarnation to which a leader gave them
	Leases map[string]quota.Saved // by limit; their ends are on the clock of the process
}

// kept is what Effects.Keep has stored last, or the process before.
type kept struct {
	Saved
	at int64
}

const (
	// keepEvery is how often the stored leases follow those that have grown.
	keepEvery = quota.Second
	// margin is the part of a rate that is not kept, so that the small cuts of
	// every day need no writing.
	margin = 10
	// keptEnds is the same for the end of a lease.
	keptEnds = 50
)

// keep has the leases stored before a report leaves that hands back what the stored
// ones still name, and from time to time. A disk that fails costs no more than the
// right to go on after a restart.
func (m *Member) keep(now int64) {
	leases := m.Limits.save()
	less := false
	for name, kept := range m.kept.Leases {
		less = less || lease.Less(leases[name], kept)
	}
	if !less && now-m.kept.at < keepEvery {
		return
	}
	for name, s := range leases {
		s.Rate -= s.Rate / margin
		s.Capacity -= s.Capacity / margin / quota.Token * quota.Token
		if s.Window > 0 { // slots follow demand too
			s.Standby -= s.Standby / margin / quota.Token * quota.Token
		}
		leases[name] = s
	}
	holder := m.kept.Holder
	if m.epoch > 0 {
		holder = m.incarnation
	}
	same := maps.EqualFunc(leases, m.kept.Leases, func(s, kept quota.Saved) bool {
		if s.Until-kept.Until < (s.Until-now)/keptEnds { // a slightly later end is not worth a write
			s.Until = kept.Until
		}
		return s == kept
	}) && (holder == m.kept.Holder || len(leases) == 0)
	if !less && same {
		return
	}
	m.kept = kept{Saved{holder, leases}, now}
	if !m.effects.Keep(m.kept.Saved) {
		m.forget()
	}
}

// forget makes sure that no later process goes on with what was handed back.
func (m *Member) forget() {
	m.kept.Leases = nil
	m.effects.Forget()
}

// resumeAfter is how long a node that was started again waits for a leader before
// it looks whether to go on with the leases of the process before, and how long
// until it looks again.
const resumeAfter = quota.Second / 2

// past is what becomes of the leases of the process before.
type past struct {
	state     resumption
	lookAt    int64
	connected bool // to NATS
	asking    bool // for the list of members
}

type resumption uint8

const (
	undecided resumption = iota
	unchecked            // taken up without access to the list of members
	settled              // taken up by that list, or of no use
)

func newPast(now int64, s Saved) past {
	if len(s.Leases) == 0 {
		return past{state: settled, lookAt: math.MaxInt64}
	}
	return past{lookAt: now + resumeAfter}
}

// settle is the end of the question, because a leader is heard, which knows what those
// leases are worth. It comes before any report that says that the node obeys it, for
// such a report says all that the node may use.
func (m *Member) settle() {
	if m.past.state != settled {
		m.past.state, m.past.lookAt = settled, math.MaxInt64
		m.Limits.forgo()
	}
}

// Connected says whether there is a connection to NATS.
func (m *Member) Connected(connected bool) { m.past.connected, m.cutOff = connected, !connected }

// resume looks, when it is time, whether to go on with the leases of the process
// before. While nobody leads, the list of members says whether they were given to
// others. Without access to NATS nobody can say it; the leases are taken up then, and
// given up again if the list is read later and says so.
func (m *Member) resume(now int64) {
	if now < m.past.lookAt {
		return
	}
	m.past.lookAt = now + resumeAfter
	switch {
	case m.past.connected && !m.past.asking:
		m.past.asking = true
		m.effects.List()
	case !m.past.connected && m.past.state == undecided:
		m.past.state = unchecked
		m.Limits.resume(now)
	}
}

// Listed says what the list of members has about this node; read is false if it could
// not be read.
func (m *Member) Listed(now int64, entry wire.Member, read bool) {
	m.past.asking = false
	if m.past.state == settled || !read {
		return
	}
	m.past.state, m.past.lookAt = settled, math.MaxInt64
	if entry.Holds(m.kept.Holder) {
		m.Limits.resume(now)
		return
	}
	m.Limits.revoke(now)
	m.effects.Revoked(entry)
}
