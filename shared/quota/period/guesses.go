package period

import (
	"slices"
	"time"

	"apiproxy.internal/shared/quota"
)

// We cannot know whether the provider has charged for failed attempts, or for the units of a crashed
// process (recovery's orphaned units). Both count as spent, and are called guesses. This file frees them
// when the provider's usage counter (a "count") shows that they were not charged.
//
// Invariant: a count frees only guesses that are at least 10 s (late) older than its request. The total
// stays at or above that count plus all use that the provider may not have counted yet.
//
// Most providers count a request before they respond, so their highest count includes every successful
// response. A count below our certain use reveals a provider that lags. For a day after that, all use of
// the last 10 s is taken as not counted yet. A count that lacks even older successful responses frees
// nothing.

const (
	// guessMemory is how long the time of a guess is kept, and guessPrecision how exactly.
	guessMemory    = 2 * time.Minute
	guessPrecision = 50 * time.Millisecond
	// lateMemory is how long a provider is treated as lagging after a count last showed a lag.
	lateMemory = 24 * time.Hour
)

// guesses is the state for settling guesses that is not stored in the record.
type guesses struct {
	// additions say when guesses were made, oldest first. dated is Ledger.guessed as of the last dateGuesses.
	additions []addition
	dated     int64
	// highest is the highest recent count, with when its request was sent and its report heard.
	highest told
	// freedOnTrust is the guesses that were freed while the provider seemed not to lag. If a lag shows later,
	// settleGuesses charges them again.
	freedOnTrust int64
}

type addition struct {
	at     time.Time
	amount int64
}

func (l *Ledger) guessed() int64 { return l.period.Failed + l.recovery.Orphaned() }

// dateGuesses notes the time of the guesses that are new since the last call.
func (l *Ledger) dateGuesses(now time.Time) {
	g := &l.guesses
	added := l.guessed() - g.dated
	g.dated += added
	if added <= 0 {
		return
	}
	g.additions = slices.DeleteFunc(g.additions, func(a addition) bool { return now.Sub(a.at) > guessMemory })
	at := now.Truncate(guessPrecision).Add(guessPrecision)
	last := len(g.additions) - 1
	if last >= 0 && g.additions[last].at.Equal(at) {
		g.additions[last].amount += added
	} else {
		g.additions = append(g.additions, addition{at, added})
	}
}

func (l *Ledger) guessedSince(then time.Time) int64 {
	sum := max(l.guessed()-l.guesses.dated, 0)
	for _, a := range l.guesses.additions {
		if a.at.After(then) {
			sum += a.amount
		}
	}
	return sum
}

// keepHighest keeps the highest count for settleGuesses, or a lower one whose request was sent after that count
// arrived. Only counts from a response header with a limit qualify.
func (l *Ledger) keepHighest(t told) {
	highest := &l.guesses.highest
	switch {
	case t.count.Probe:
	// A count without a limit may omit requests that have ended, so be as careful as with a provider that lags.
	case !t.count.HasLimit:
		l.period.CountedLate = t.heard.UTC()
	case t.count.Used >= highest.count.Used, t.sent.After(highest.heard):
		*highest = t
	}
}

// settleGuesses frees the guesses that the provider has not charged. count is from the current report,
// and may be nil. excess is our total beyond the count; the part that guesses cannot explain proves a lag.
func (l *Ledger) settleGuesses(now time.Time, count *quota.PeriodCount) {
	l.dateGuesses(now)
	t := &l.guesses.highest
	counted := t.sent.Add(-late)
	if !l.open || l.closed || now.Sub(t.heard).Abs() > silence || now.Sub(counted) > guessMemory {
		return
	}
	names := l.samePeriod()
	excess := l.used() - l.carried.held - t.count.Used
	var all, recent int64
	for _, ledger := range names {
		excess -= ledger.uncertain()
		all += ledger.guessed()
		recent += ledger.guessedSince(counted)
	}
	lagging := excess-all >= unit
	if lagging && count != nil && count.HasLimit {
		l.period.CountedLate = now.UTC()
		l.period.addFinal(min(l.guesses.freedOnTrust, excess-all)) // Those guesses may have been charged after all.
		l.guesses.freedOnTrust = 0
	}
	hasLagged := func(ledger *Ledger) bool { return now.Sub(ledger.period.CountedLate) < lateMemory }
	countsLate := lagging || slices.ContainsFunc(names, hasLagged)
	if l.isTooLate(t) {
		return
	}
	// The provider may not have counted the spending since m, a snapshot from at least 10 s (late) before the
	// count's request.
	if countsLate {
		m, found := l.markBefore(counted)
		if !found {
			return
		}
		excess -= max(l.certain()-m.certain, 0)
	}
	uncharged := min(all, excess) - recent
	if uncharged <= 0 {
		return
	}
	if !countsLate {
		l.guesses.freedOnTrust += uncharged
	}
	for _, ledger := range names {
		amount := max(min(uncharged, ledger.guessed()-ledger.guessedSince(counted)), 0)
		ledger.freeGuesses(now, amount)
		uncharged -= amount
	}
	l.carry(now)
}

// isTooLate reports whether a count lacks even successful responses over 10 s older than its request.
func (l *Ledger) isTooLate(t *told) bool {
	m, found := l.markBefore(t.sent.Add(-late))
	served := m.certain
	for _, ledger := range l.samePeriod() {
		served -= ledger.guessed() - ledger.guessedSince(m.at)
	}
	return found && served-t.count.Used >= unit
}

// samePeriod lists the ledgers that count for the current period, under all names of the window.
func (l *Ledger) samePeriod() []*Ledger {
	return slices.DeleteFunc(l.sameWindow(), func(ledger *Ledger) bool { return ledger.period.Number != l.period.Number })
}

// certain is the spending under all names of the window, without the uncertain part.
func (l *Ledger) certain() (sum int64) {
	for _, ledger := range l.samePeriod() {
		sum += ledger.spent() - ledger.uncertain()
	}
	return sum
}

// uncertain is the units, other than guesses, that the provider may still count later.
func (l *Ledger) uncertain() int64 {
	return l.inFlight() + l.outstanding() + l.heldBySilent() + l.recovery.Unsettled() - l.recovery.Orphaned()
}

// inFlight is the cost of the unfinished requests of known price.
func (l *Ledger) inFlight() (sum int64) {
	for _, a := range l.accounts {
		sum += a.inFlight
	}
	return sum
}

// freeGuesses makes the units spare, so that using them takes a write: two leaders may settle the same
// guess, but only one can store that.
func (l *Ledger) freeGuesses(now time.Time, amount int64) {
	failed := amount - l.recovery.TakeOrphaned(amount)
	l.period.Failed -= failed
	l.correctPace(-failed)
	l.units.AddSpare(amount)
	for i := range l.marks { // Snapshots must stay comparable with the lowered spending.
		l.marks[i].spent -= amount
	}
	for _, ledger := range l.samePeriod() {
		for i := range ledger.marks {
			ledger.marks[i].certain -= amount
		}
	}
	l.dateGuesses(now)
}

// confirmGuesses treats guesses and unsettled units as really spent, so that no count frees them. At most the
// amount beyond stays in doubt.
func (l *Ledger) confirmGuesses(beyond int64) {
	l.recovery.SettleDownTo(beyond)
	l.period.Failed = min(l.period.Failed, beyond-l.recovery.Orphaned())
	l.guesses.dated = min(l.guesses.dated, l.guessed())
}
