package period

import (
	"slices"
	"time"

	"apiproxy.internal/shared/quota"
)

// The record withholds of the period whatever a node may draw without a leader. A ledger
//
//   - promises no more than the record withholds, and only after a write of its own that began
//     when the node already obeyed it: from then on an earlier leader's compare-and-set fails;
//   - withholds less only when the node has confirmed an answer that was sent after the ledger
//     last saw another writer's record.

// Lead is how long a leader may go on promising after another has taken over.
const Lead = 15 * time.Second

// promised is what the holders of a window have together.
type promised struct {
	withheld, next     int64 // of this period and not drawn; of each coming one
	silent, silentNext int64 // of that, what cannot be recalled
	missing            int64 // what waiting requests lack
}

// add counts the promises of another name, whose period may be over.
func (p *promised) add(other promised, over bool) {
	if over {
		other.withheld, other.silent, other.missing = other.next, other.silentNext, 0
	}
	p.withheld, p.silent, p.missing = p.withheld+other.withheld, p.silent+other.silent, p.missing+other.missing
	p.next, p.silentNext = p.next+other.next, p.silentNext+other.silentNext
}

// standby is what a ledger knows of promises.
type standby struct {
	promised
	holders   []*holder
	uncounted int64     // drawn, and not yet in the reserved sum
	live      int       // holders that can be recalled from
	stamp     int64     // the newest
	other     time.Time // when another writer was last known to lead; zero = just now
	planned   time.Time // zero = something has changed since
	recalling bool      // a reservation waits for confirmations
	recalled  time.Time
}

// holder is the file in which a node records its draws.
type holder struct {
	node, name string
	account    *account // of its newest process; nil = none was heard

	stored  quota.Promise // what the record withholds
	sending quota.Promise // and will after the write under way
	claimed quota.Promise // what the node may have although the record does not show it
	said    quota.Promise // by its newest report
	offered quota.Promise // the newest that was sent
	drawn   int64
	counted int64 // the part of drawn that is in the reserved sum
	told    int64 // counted, as last sent

	first  int64 // the first stamp since another writer was seen; 0 = none
	raised int64 // no promise has grown after this stamp; 0 = none was sent
	echo   int64 // the newest stamp that the node has confirmed

	fencing, fenced bool // a write that allows promises is under way; has succeeded
	ended           bool // its process has ended, and left no promise to the next
	silent          bool
	draining        bool      // see Draining
	abandoned       bool      // its node is not expected back with this file
	seen, renewed   time.Time // the last confirmation, and the last promise
}

// current reports whether the node is known to obey this ledger rather than another writer.
func (h *holder) current() bool { return h.first != 0 && h.echo >= h.first }

// bound is the most that the node may have.
func (h *holder) bound() quota.Promise {
	switch {
	case h.ended:
		return quota.Promise{}
	case h.raised != 0 && h.echo >= h.raised: // promises that are under way are smaller
		return lower(h.said, h.stored)
	}
	return upper(h.stored, h.claimed)
}

// stranded is what a silent holder can draw itself, though no other node can have it. h may be nil.
func (h *holder) stranded() int64 {
	if h == nil || !h.silent || h.ended {
		return 0
	}
	return max(h.stored.Ceiling-h.drawn, 0)
}

func (s *standby) find(node, name string) *holder {
	for _, h := range s.holders {
		if h.node == node && h.name == name {
			return h
		}
	}
	h := &holder{node: node, name: name}
	s.holders = append(s.holders, h)
	return h
}

// sum brings the sums up to date, and has the next Write look at the holders.
func (s *standby) sum() {
	s.promised, s.uncounted, s.live, s.planned = promised{missing: s.missing}, 0, 0, time.Time{}
	for _, h := range s.holders {
		p := upper(upper(h.stored, h.sending), h.claimed)
		left := max(p.Ceiling-h.drawn, 0)
		s.withheld, s.next, s.uncounted = s.withheld+left, s.next+p.Next, s.uncounted+h.drawn-h.counted
		switch {
		case h.ended:
		case h.silent:
			s.silent, s.silentNext = s.silent+left, s.silentNext+p.Next
		case !h.draining:
			s.live++
		}
	}
}

// roll begins a later period.
func (s *standby) roll() {
	for _, h := range s.holders {
		h.stored, h.sending, h.claimed = rolled(h.stored), rolled(h.sending), rolled(h.claimed)
		h.said, h.offered = rolled(h.said), rolled(h.offered)
		h.drawn, h.counted = 0, 0
	}
	s.sum()
}

// load takes in the entries of a record, which is of this period or an earlier one.
func (s *standby) load(r quota.PeriodRecord, number int64) {
	for _, h := range s.holders {
		h.stored, h.sending = quota.Promise{}, quota.Promise{}
	}
	if r.Promises != nil {
		for _, e := range *r.Promises {
			if r.Number < number {
				e.Promise, e.Drawn = rolled(e.Promise), 0
			}
			h := s.find(e.Node, e.Holder)
			h.stored, h.counted = e.Sane(), max(h.counted, min(e.Drawn, quota.MaxTotal))
			h.drawn = max(h.drawn, h.counted)
		}
	}
	for _, h := range s.holders {
		if upper(h.stored, h.claimed) == h.stored {
			h.claimed = quota.Promise{}
		}
	}
	s.sum()
}

// hearPromise takes in what a report says of the node's standby share.
func (l *Ledger) hearPromise(now time.Time, a *account, obeys bool, report quota.PeriodReport) {
	s := &l.standby
	if report.Standby == nil {
		return
	}
	r := report.Standby.Sane()
	if report.Number < l.period.Number {
		r.Promise, r.Drawn, r.Counted = rolled(r.Promise), 0, 0
	}
	h, changed := a.holder, false
	if h == nil {
		h, changed = s.find(a.node, r.Holder), true
		*h = holder{node: h.node, name: h.name, account: a, seen: now, renewed: h.renewed,
			stored: h.stored, sending: h.sending, claimed: h.claimed, drawn: h.drawn, counted: h.counted}
		a.holder = h
	}
	if r.Drawn > h.drawn || r.Counted > h.counted {
		h.drawn, h.counted, changed = max(h.drawn, r.Drawn), max(h.counted, r.Counted), true
	}
	if known := upper(h.stored, h.claimed); h.raised == 0 && upper(known, r.Promise) != known { // the store has lost it
		h.claimed, h.renewed, changed = upper(h.claimed, r.Promise), now, true
	}
	if obeys && r.Stamp > h.echo && r.Stamp <= s.stamp {
		changed = changed || h.silent || !h.current() || h.draining && r.Promise != h.said
		h.echo, h.said, h.seen, h.silent = r.Stamp, r.Promise, now, false
	} else if !l.open {
		h.seen = now
	}
	if changed {
		s.sum()
	}
}

// Draining says whether a node is out of service. Its promise is recalled then, so that it forfeits
// nothing if it stops when no leader can hear its goodbye.
func (l *Ledger) Draining(node string, draining bool) {
	if a := l.accounts[node]; a != nil && a.holder != nil && a.holder.draining != draining {
		a.holder.draining = draining
		l.standby.sum()
	}
}

// Dead says that the death of a node's process is proven. If that is before it could have begun
// to draw, its promise is free.
func (l *Ledger) Dead(now time.Time, node string) {
	a := l.accounts[node]
	if a == nil || a.holder == nil {
		return
	}
	if since := now.UnixNano() - a.holder.echo; since >= 0 && quota.Stretch(since) < quota.StandbyAfter {
		l.release(a.holder)
	}
}

func (l *Ledger) release(h *holder) {
	if h.current() {
		h.ended = true
		l.standby.sum()
	}
}

// Expect says which nodes may come back. What the others were promised counts as used once
// their promises have expired, as does that of a node that is back without its file.
func (l *Ledger) Expect(expected func(node string) bool) {
	for _, h := range l.standby.holders {
		a := l.accounts[h.node]
		h.abandoned = !expected(h.node) || a != nil && a.holder != h
	}
}

// stuck is after what time without a successful write the nodes are left to their promises.
const stuck = 250 * time.Millisecond

// promise is the standby part of an answer, without its stamp, and whether it cannot wait.
func (l *Ledger) promise(now time.Time, h *holder) (x quota.PromiseAnswer, stamped, news bool) {
	x.Counted = h.counted
	if since := l.writing.since; l.closed || h.ended || !since.IsZero() && now.Sub(since) > stuck {
		h.seen = now // it has nothing to confirm
		return x, false, false
	}
	news = h.first == 0 || h.counted != h.told
	if !h.fenced {
		return x, true, news
	}
	p := lower(l.target(now, h), h.stored)
	if l.writing.busy {
		p = lower(p, h.sending)
	}
	x.Terms = &quota.PromiseTerms{Promise: p}
	x.Recall = (h.draining || l.standby.recalling || l.carried.standby.missing > 0) && p.Ceiling < h.bound().Ceiling
	recall := x.Recall && (p.Ceiling < h.offered.Ceiling || now.Sub(h.account.answered) > lost)
	return x, true, news || recall || h.raised == 0 || p.Ceiling-h.drawn > 2*(h.offered.Ceiling-h.drawn) && p.Ceiling > h.drawn
}

// stampAnswer completes an answer that is sent.
func (l *Ledger) stampAnswer(now time.Time, h *holder, x *quota.PromiseAnswer) {
	s := &l.standby
	s.stamp = max(s.stamp+1, now.UnixNano())
	x.Stamp, h.told = s.stamp, x.Counted
	if h.first == 0 {
		h.first = s.stamp
	}
	if x.Terms == nil {
		return
	}
	p := x.Terms.Promise
	if h.raised == 0 || upper(p, h.offered) != h.offered {
		h.raised = s.stamp
	}
	x.Terms, h.offered, h.renewed = l.terms(p), p, now
}

// storedPromises takes in the record that the store has after a write was tried.
func (l *Ledger) storedPromises(found quota.PeriodRecord, ours, foreign, outdated bool) {
	s := &l.standby
	for _, h := range s.holders {
		if outdated {
			h.claimed = upper(h.claimed, h.stored)
		}
		h.fenced, h.fencing = ours && (h.fenced || h.fencing), false
		if !ours { // the write may still land, with smaller entries
			h.raised = 0
		}
		if foreign {
			h.first, h.ended = 0, false
		}
	}
	if foreign {
		s.other = time.Time{}
	}
	s.load(found, l.period.Number)
	s.holders = slices.DeleteFunc(s.holders, func(h *holder) bool {
		return h.abandoned && h.stored == quota.Promise{} && h.claimed == quota.Promise{} && h.drawn == h.counted && l.accounts[h.node].lacks(h)
	})
	s.sum()
}

func (a *account) lacks(h *holder) bool { return a == nil || a.holder != h }
