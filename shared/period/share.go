package period

import (
	"time"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/quota"
)

// maxHolders bounds the promises of a window, which are stored with every reservation.
const maxHolders = 256

// StandbyShare is what each of so many nodes is promised at the beginning of a period, in
// thousandths of a unit. It is 0 if that would not pay for one usual request.
func StandbyShare(w config.Window, nodes int) int64 {
	p := Of(w)
	return p.split(p.pool(p.Limit), nodes)
}

// WithoutStandby is how many of so many nodes serve nothing of a window, of any kind, while no
// leader is available, because it is too small to give each one usual request.
func WithoutStandby(w config.Window, nodes int) int {
	switch {
	case nodes == 0 || w.OnDisconnect == config.DisconnectClosed:
		return 0
	case w.Kind != config.Period:
		return nodes - quota.Owners(int64(w.Most), max(int64(w.Usual), 1), nodes)
	case StandbyShare(w, nodes) == 0:
		return nodes
	}
	return 0
}

// pool is how much of what is left may be promised. The remainder serves requests without a recall.
func (p Params) pool(left int64) int64 { return max(min(p.Standby, left-left/16), 0) }

// split is one node's part of a pool, in whole usual requests.
func (p Params) split(pool int64, nodes int) int64 {
	share := pool / int64(min(max(nodes, 1), maxHolders))
	return share - share%p.usual()
}

func (p Params) usual() int64 {
	if p.Usual <= 0 {
		return unit
	}
	return p.Usual
}

// pools are what the live nodes together should be promised, of this period and of coming ones.
func (l *Ledger) pools(now time.Time) (current, next int64) {
	if l.retired {
		return 0, 0
	}
	s, c := &l.standby, &l.carried.standby
	current = l.params.pool(l.reachable() - (c.withheld - c.silent) - s.missing - c.missing - 2*l.most())
	// Next is withheld of a period that begins before any leader knows what became of the node,
	// so it is promised only when hold can reach that far.
	if l.period.End.Sub(now) <= time.Duration(l.params.Hold)+time.Minute {
		next = l.params.pool(l.params.Limit - s.silentNext - c.next)
	}
	return current, next
}

// target is the promise that a holder should have.
func (l *Ledger) target(now time.Time, h *holder) quota.Promise {
	if l.retired || l.params.Standby == 0 || h.draining {
		return quota.Promise{}
	}
	current, next := l.pools(now)
	live := l.standby.live
	return quota.Promise{Ceiling: h.drawn + l.params.split(current, live), Next: l.params.split(next, live), Hold: l.params.Hold}
}

// terms adds to a promise the step of draws, and the numbers that advance will give to the coming
// periods.
func (l *Ledger) terms(p quota.Promise) *quota.PromiseTerms {
	t := &quota.PromiseTerms{Promise: p, Limit: l.params.Limit}
	t.Step = min(l.most()/int64(max(l.standby.live, 1))/unit*unit, mostPiece)
	if p.Next == 0 {
		return t
	}
	begin := l.period.End
	number, end := l.params.Rule(begin)
	length := end.Sub(time.Unix(number, 0))
	t.First, t.Seconds, t.Count = max(number, l.period.Number+1), int64(length/time.Second), 1
	more := int64(time.Duration(p.Hold) / length)
	last, end := l.params.Rule(begin.Add(time.Duration(more) * length))
	if last == t.First+more*t.Seconds && end.Unix() == last+t.Seconds { // else clocks are changed in between
		t.Count += more
	}
	return t
}

func lower(a, b quota.Promise) quota.Promise {
	return quota.Promise{Ceiling: min(a.Ceiling, b.Ceiling), Next: min(a.Next, b.Next), Hold: min(a.Hold, b.Hold)}
}

func upper(a, b quota.Promise) quota.Promise {
	return quota.Promise{Ceiling: max(a.Ceiling, b.Ceiling), Next: max(a.Next, b.Next), Hold: max(a.Hold, b.Hold)}
}

// rolled is a promise as it stands in a later period.
func rolled(p quota.Promise) quota.Promise {
	p.Ceiling = p.Next
	return p
}
