package period

import (
	"time"

	"apiproxy.internal/shared/quota"
)

// planEvery is how often the promises are reviewed while nothing else is to be written.
const planEvery = 250 * time.Millisecond

// plan is what a write does to the promises.
type plan struct {
	promises []quota.Promise // by holder
	amount   int64           // what it can reserve beside them
	due      bool            // it is worth a write by itself
}

// planPromises decides the entries of the next record, which should reserve amount. First it
// lowers them to what the nodes may have, then it reserves, then it raises with what is left.
func (l *Ledger) planPromises(now time.Time, amount int64) plan {
	s := &l.standby
	l.reviewHolders(now, false)
	x := plan{promises: make([]quota.Promise, len(s.holders)), due: s.uncounted > 0}
	var all, live quota.Promise // sums of what is withheld
	entries := 0
	for i, h := range s.holders {
		p := h.bound()
		if l.expired(now, h) {
			p.Next = 0
		}
		if p.Ceiling <= h.drawn && p.Next == 0 && (h.silent || l.params.Standby == 0 || l.retired) {
			p = quota.Promise{}
		}
		x.promises[i], h.claimed = p, lower(h.claimed, p)
		x.due = x.due || h.claimed != quota.Promise{} || (h.ended || h.silent || p.Hold == 0) && p != h.stored
		left := max(p.Ceiling-h.drawn, 0)
		all.Ceiling, all.Next = all.Ceiling+left, all.Next+p.Next
		if !h.silent {
			live.Ceiling, live.Next = live.Ceiling+left, live.Next+p.Next
		}
		if p.Hold > 0 {
			entries++
		}
	}
	x.amount = max(min(amount, l.rest()-all.Ceiling-l.carried.standby.withheld), 0)
	l.recall(now, x.amount < amount)
	current, next := l.pools(now)
	room := quota.Promise{Ceiling: min(current, l.reachable()-l.carried.standby.withheld-x.amount) - live.Ceiling, Next: next - live.Next}
	for i, h := range s.holders {
		p := &x.promises[i]
		if l.closed || !h.current() || h.silent || h.ended || p.Hold == 0 && entries >= maxHolders {
			continue
		}
		if p.Hold == 0 {
			entries++
		}
		x.due = l.raise(now, h, p, &room) || x.due
	}
	s.planned = now
	return x
}

// raise brings a promise towards its target as far as there is room, and reports whether that is
// worth a write.
func (l *Ledger) raise(now time.Time, h *holder, p, room *quota.Promise) (due bool) {
	t := l.target(now, h)
	if t.Ceiling <= h.drawn && t.Next == 0 {
		return !h.fenced && *p != quota.Promise{} // to recall it
	}
	p.Ceiling = max(p.Ceiling, h.drawn)
	more := quota.Promise{Ceiling: max(min(t.Ceiling-p.Ceiling, room.Ceiling), 0), Next: max(min(t.Next-p.Next, room.Next), 0)}
	room.Ceiling, room.Next = room.Ceiling-more.Ceiling, room.Next-more.Next
	*p = quota.Promise{Ceiling: p.Ceiling + more.Ceiling, Next: p.Next + more.Next, Hold: max(p.Hold, t.Hold)}
	gains := func(before, after, target int64) bool { return after-max(before, 0) > target/8 }
	return !h.fenced || p.Hold > h.stored.Hold || gains(h.stored.Next, p.Next, t.Next) ||
		gains(h.stored.Ceiling-h.drawn, p.Ceiling-h.drawn, t.Ceiling-h.drawn)
}

// reviewHolders notes who has fallen silent, and counts expired promises as used: those of
// abandoned holders, or all.
func (l *Ledger) reviewHolders(now time.Time, all bool) {
	s := &l.standby
	if s.other.IsZero() {
		s.other = now
	}
	for _, h := range s.holders {
		if h.seen.IsZero() {
			h.seen = now
		}
		h.silent = now.Sub(h.seen) > silence || h.account != nil && h.account != l.accounts[h.node]
		if (all || h.abandoned) && l.expired(now, h) {
			h.drawn = max(h.drawn, h.bound().Ceiling)
		}
	}
	s.sum()
}

// expired reports whether a holder's last promise has ended, whichever leader made it.
func (l *Ledger) expired(now time.Time, h *holder) bool {
	hold := time.Duration(quota.Stretch(upper(h.stored, h.claimed).Hold))
	return h.silent && now.Sub(h.renewed) > hold && now.Sub(l.standby.other) > hold+Lead
}

// recall has smaller promises sent at once while a reservation waits for them.
func (l *Ledger) recall(now time.Time, blocked bool) {
	s := &l.standby
	s.recalling = blocked
	if now.Sub(s.recalled).Abs() < time.Duration(quota.Delay) || !blocked && l.carried.standby.missing == 0 {
		return
	}
	s.recalled = now
	for _, h := range s.holders {
		if h.fenced && !h.silent && !h.ended {
			l.news = append(l.news, h.node)
		}
	}
}

// beginWrite notes that a plan is being written, and returns its entries; nil if there are none.
func (l *Ledger) beginWrite(x plan) *[]quota.PromiseEntry {
	var entries []quota.PromiseEntry
	for i, h := range l.standby.holders {
		h.sending, h.fencing = x.promises[i], h.current()
		// An entry without a promise shows a node that missed the answer which of its draws are counted.
		if h.sending != (quota.Promise{}) || h.drawn > h.counted || h.drawn > 0 && !h.abandoned {
			entries = append(entries, quota.PromiseEntry{Node: h.node, Holder: h.name, Promise: h.sending, Drawn: h.drawn})
		}
	}
	l.standby.sum()
	if entries == nil {
		return nil
	}
	return &entries
}
