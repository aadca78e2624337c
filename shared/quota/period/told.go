package period

import (
	"time"

	"apiproxy.internal/shared/quota"
)

// A provider tells in its answers how much of a window it has counted. That includes what
// other programs use with the same account: foreign use. But an answer is old when it is
// heard, other requests are under way, and some providers count late. So of each answer only
// that is believed which is sure:
//
//   - At least so much is foreign as is counted beyond all that we had spent by the time of
//     the answer. This corrects the window at once, and never too much.
//   - At most so much is foreign as is counted beyond all that we have spent, if we had spent
//     nothing else for some time before the request: then everything is counted. Only this
//     gives something back within a period, and only what counters have added before: the
//     provider's figure may lag, or describe a larger quota than our budget.
//
// A count also settles our own guesses: see guesses.go.

// told is what an answer has told that is not evaluated yet.
type told struct {
	by    *account // nil = there is none
	count quota.PeriodCount
	sent  time.Time // the request
	heard time.Time
}

const (
	// settled is after what time a report is surely later than an answer that another node
	// has reported.
	settled = 100 * time.Millisecond
	// tellEvery is how often an answer is evaluated: each correction is written to the store.
	tellEvery = 400 * time.Millisecond
	// late is how late providers may count.
	late = 10 * time.Second
	// skew is how much later than here a period may begin at the provider.
	skew = 10 * time.Second
)

// mark is what we had spent at a time.
type mark struct {
	at      time.Time
	spent   int64
	certain int64 // See Ledger.certain.
}

// spent is what nodes have spent in the period, with what they owe and what was lost in
// crashes.
func (l *Ledger) spent() int64 {
	return l.Reserved() + l.standby.Uncounted() - l.units.Free() - l.units.Spare() - l.held + l.owed
}

// remember keeps what was spent in the last seconds.
func (l *Ledger) remember(now time.Time) {
	newest := &l.marks[0]
	if now.Before(newest.at) || now.Sub(newest.at) >= late/time.Duration(len(l.marks)-2) {
		copy(l.marks[1:], l.marks[:])
		*newest = mark{now, l.spent(), l.certain()}
	}
}

// tell takes in what an answer of the provider has told a node.
func (l *Ledger) tell(now time.Time, by *account, c quota.PeriodCount) {
	c.Used = max(c.Used-l.params.Capped, 0)
	sent := now.Add(-time.Duration(c.Sent))
	age := time.Duration(c.Sent)
	if by.share != nil && by.share.ConfirmedStamp() != 0 {
		age += now.Sub(time.Unix(0, by.share.ConfirmedStamp()))
	}
	// An old response states an end that seems later by its age.
	if later := now.Add(time.Duration(c.Left)).Sub(l.period.End); later < 0 || later > time.Second+min(age, skew) {
		l.renew(now, time.Duration(c.Left))
	}
	if !l.period.Begun.IsZero() && sent.Before(l.period.Begun.Add(min(skew, l.length(now)/10))) {
		return // it may be about the period before
	}
	l.keepHighest(told{by, c, sent, now})
	if l.next.by == nil || c.Used >= l.next.count.Used {
		l.next = told{by, c, sent, now}
	}
}

// evaluate corrects the period once all nodes have reported what they had spent when the
// answer came.
func (l *Ledger) evaluate(now time.Time) {
	l.remember(now)
	l.dateGuesses(now)
	if l.told.by == nil && l.next.by != nil && now.Sub(l.told.heard) >= tellEvery {
		l.told, l.next = l.next, told{}
	}
	t := &l.told
	if t.by == nil {
		return
	}
	for _, a := range l.accounts {
		if a != t.by && !a.heard.IsZero() && a.heard.Sub(t.heard) < settled {
			return
		}
	}
	if l.stockMayExplain(now, t) {
		return
	}
	t.by = nil
	l.DropAssumedUse()
	least, before := t.count.Used-l.spent(), l.period.Foreign
	if l.quiet(t) || l.trial.count > 0 {
		most := least + t.count.Cost
		l.period.takeBackCounted(before-most, l.carried.counted)
	}
	l.period.raiseToCount(least)
	l.standby.NoteForeign(l.period.Foreign - before)
	if shares := l.standby.Totals(); shares.Silent == shares.Absent { // Otherwise the counter may include a silent node's requests.
		l.confirmGuesses(max(l.used()-t.count.Used, 0))
	}
	if !l.isTooLate(t) {
		l.clearByCounter(t.sent.Add(-late))
	}
	l.trial.probed = t.count.Probe
	l.reviewTrial(now)
	if !l.counted { // when that was used is not known
		l.correctPace(l.period.Foreign - before)
		l.counted = true
	}
}

// quiet reports whether the request that was answered is all that we have spent since some
// time before it.
func (l *Ledger) quiet(t *told) bool {
	m, found := l.markBefore(t.sent.Add(-late))
	return found && l.spent()-m.spent <= t.count.Cost
}

// markBefore is the newest mark that is not after a time.
func (l *Ledger) markBefore(then time.Time) (m mark, found bool) {
	for _, m := range l.marks {
		if !m.at.IsZero() && !m.at.After(then) {
			return m, true
		}
	}
	return m, false
}

// follow lets a period that has just begun take as long as usual, where the provider has told
// when the one before it ended. The calendar has no boundary there.
func (l *Ledger) follow(now time.Time, before current) {
	if before.Told.IsZero() {
		return
	}
	end, length := before.End, l.length(now)
	for !end.After(now) {
		end = end.Add(length)
	}
	l.period.End, l.period.Told = end, now.UTC()
}

// length is that of the periods by the calendar.
func (l *Ledger) length(now time.Time) time.Duration {
	number, end := l.params.Rule(now)
	return end.Sub(time.Unix(number, 0))
}

// renew takes the provider's word for when the next period begins; 0 = it has not said it.
// One that is much too short is not believed, and one that moves on and on ends all the same.
func (l *Ledger) renew(now time.Time, left time.Duration) {
	if left <= 0 {
		return
	}
	first := l.period.Told
	if first.IsZero() {
		first = now.UTC()
	}
	length := l.length(now)
	end := now.Add(left)
	latest := first.Add(length + length/10)
	if end.After(latest) {
		end = latest
	}
	if !l.period.Begun.IsZero() && end.Sub(l.period.Begun) < length/2 {
		return
	}
	if l.period.End.Sub(now) < min(skew, length/10) && end.Sub(l.period.End) > length/2 {
		return // The provider has just reset. Moving the end would skip our own reset.
	}
	isSudden := left <= skew && length > time.Minute && l.period.End.Sub(end) > skew
	if isSudden && end.Sub(l.suddenEnd).Abs() > 2*time.Second {
		l.suddenEnd = end // No count could correct it in time, so a second one has to confirm it.
		return
	}
	if d := end.Sub(l.period.End).Abs(); d > 2*time.Second {
		l.period.End, l.period.Told = end.UTC(), first
	}
}
