package period

import (
	"maps"
	"time"

	"apiproxy.internal/shared/internal/pacing"
	"apiproxy.internal/shared/quota"
)

// Ledger hands out the total of one window. Not safe for simultaneous use. Its clock is
// the time of day.
type Ledger struct {
	params Params
	looked time.Time // when the calendar was asked last
	open   bool      // see Open
	closed bool      // see Close

	usualLength time.Duration // of a period by the calendar, when that was asked last

	unstored bool // the store had no record of this period

	retired      bool      // no window in force has this name
	related      []*Ledger // all that count for its account's window, itself included; see carry
	carried      carried
	unattributed int64 // foreign use in a record of an older release, which may be what was carried

	period   quota.PeriodRecord // all but what is reserved and written
	others   int64              // what others have reserved in it
	mine     int64              // what this ledger has
	free     int64              // of that, what nobody has
	released int64              // the spare units that are this ledger's: all, after a write of its own
	claimed  int64              // the spare units that it has taken over from others
	writing  writing
	pace     pace
	pacing   pacing.Rule
	pressure quota.Pressure
	standby  standbyState
	balances balances

	told      told // is evaluated
	next      told // the highest count that came since
	trial     trial
	counted   bool     // the provider has told what it has counted
	corrected bool     // an operator has given this ledger the total of the period
	marks     [12]mark // newest first

	// heldAtStop is PeriodRecord.Held of the previous leader, for the nodes that have not reported since.
	heldAtStop map[string]int64

	applications []application // for the permit, oldest first
	recallsStock bool          // see recallStock

	accounts   map[string]*account
	waiting    []*request // first come first
	held       int64      // sum of accounts' has, where it is above 0
	owed       int64      // and where it is below
	demand     int64      // sum of their demand
	estimates  int64      // sum of all accounts' estimates
	overdrawn  int64      // by how much the unpaid debts exceed what is left
	burst      int64      // what waiting requests of known price got since writes last paused; demand lags behind it
	lastCost   int64      // of a request that had to wait
	live       int        // how many are heard
	users      int        // of those, how many are not idle
	olderUsers int        // of those, how many report no net
	news       []string   // see News
}

// account is what a node has, in one incarnation.
type account struct {
	node        string
	incarnation uint64
	heard       time.Time // the last report; zero = it is silent, and counts in no sum
	granted     int64     // sum in this period
	returned    int64
	received    int64
	foreign     int64 // what the node knows of foreign use
	has         int64 // what it can still spend, with what is under way; below 0 = it owes that
	demand      int64
	estimates   int64     // of its requests in flight
	reported    time.Time // heard, also when it is silent
	waits       []*request
	told        quota.PeriodAnswer
	answered    time.Time
	user        bool          // see setUser
	asleep      bool          // see Dismiss
	share       *standbyShare // nil = it takes no promises
	nodeBalance
}

// New begins with what the store has of the window, at a sequence of the store; the zero
// values if there is nothing. writer names this process: no other ever had that name.
//
// The store may be older than what the nodes know. So nothing is handed out before Open.
func New(p Params, writer string, found quota.PeriodRecord, seq uint64) *Ledger {
	if found.Ownership == nil && found.Counted == 0 { // older releases did not tell the sources apart
		found.Counted = max(found.Foreign, 0)
	}
	l := &Ledger{
		params: p, period: found, others: found.Reserved, writing: writing{writer: writer, seq: seq, reserved: found.Reserved, foreign: found.Foreign, spare: found.Spare, end: found.End, ownership: found.Ownership},
		accounts: make(map[string]*account), unstored: found.Number == 0,
	}
	l.period.Promises = nil
	l.period.Held = nil
	if found.Held != nil {
		l.heldAtStop = maps.Clone(*found.Held)
	}
	l.standby.load(found, found.Number)
	l.inherit(found)
	return l
}

// Open says that those nodes were heard that can be: from now on there is something to
// have.
func (l *Ledger) Open() { l.open = true }

// Close stops handing out, for good. Write then leaves what is free to the next ledger.
func (l *Ledger) Close() { l.closed = true }

// Flushed reports whether a closed ledger has nothing more to write.
func (l *Ledger) Flushed() bool { return !l.writing.busy && l.free == 0 }

// Reserved is what all ledgers are known to have reserved in the period.
func (l *Ledger) Reserved() int64 { return l.others + l.mine }

// Configure changes the parameters.
func (l *Ledger) Configure(p Params) {
	if p.Paced && !l.params.Paced {
		l.pace.beginPacing()
	}
	l.params, l.looked = p, time.Time{}
}

// begin begins a period of which nobody has anything yet. What waits now is served from it:
// what it was given just before the boundary may have come too late.
func (l *Ledger) begin(number int64) {
	l.pace.past += l.used()
	l.period = quota.PeriodRecord{Number: number, Ownership: l.period.Ownership}
	if o := l.period.Ownership; o != nil {
		l.assign(o.Owner, nil)
	}
	l.standby.beginPeriod()
	l.beginBalances()
	l.heldAtStop = nil
	l.corrected = false
	l.claimed, l.released, l.unattributed, l.unstored = 0, 0, 0, true
	l.told, l.next, l.marks = told{}, told{}, [len(l.marks)]mark{}
	l.others, l.mine, l.free, l.held, l.owed, l.estimates = 0, 0, 0, 0, 0, 0
	l.writing.reserved, l.writing.foreign, l.writing.spare, l.writing.end = 0, 0, 0, time.Time{}
	for _, a := range l.accounts {
		a.granted, a.returned, a.received, a.has, a.estimates = 0, 0, 0, 0, 0
	}
	for _, r := range l.waiting {
		r.served = false
	}
}

// Report takes in what a node says in its newest incarnation, its reports in the order in
// which they were sent, and answers it. obeys says that it goes by this ledger, so that the
// sums in the report are about it. Without ok there is nothing to say.
func (l *Ledger) Report(now time.Time, node string, incarnation uint64, obeys bool, r quota.PeriodReport) (answer quota.PeriodAnswer, ok bool) {
	a := l.hear(now, node, incarnation, obeys, r)
	if a.belongsInRecord() && !a.listed {
		l.balances.urgent = true
	}
	l.serve()
	l.provide(a)
	return l.answer(now, a)
}

// Leave is Report for the last words of a process. It takes in nothing any more: what it was
// given and has not received is free again.
func (l *Ledger) Leave(now time.Time, node string, incarnation uint64, obeys bool, r quota.PeriodReport) {
	a := l.hear(now, node, incarnation, obeys, r)
	a.left = obeys
	if !obeys || r.Number > l.period.Number {
		return
	}
	if h := a.share; h != nil && r.Standby != nil && r.Standby.Stamp == h.confirmedStamp {
		l.endShare(h)
	}
	lost := a.granted - a.received
	a.granted -= lost
	l.free += lost
	l.hold(a, a.has-lost)
}

// hear takes in a report.
func (l *Ledger) hear(now time.Time, node string, incarnation uint64, obeys bool, r quota.PeriodReport) *account {
	r = r.Sane()
	if !obeys || r.Recap {
		l.Repair(now, r)
	}
	l.advance(now)
	if r.Standby != nil && r.Number > l.period.Number { // on standby it passed a boundary that has moved since
		l.Repair(now, r)
		l.advance(now)
	}
	a := l.accounts[node]
	if a == nil || a.incarnation != incarnation {
		l.continueBalance(a, r)
		l.Forget(node)
		a = &account{node: node, incarnation: incarnation}
		a.older = r.Series == 0 && !l.params.Estimated
		l.accounts[node] = a
		if obeys && r.Number == l.period.Number { // it was forgotten and is back
			a.granted, a.received, a.returned = r.Received, r.Received, r.Returned
		}
	}
	missedCorrection := l.corrected && a.heard.IsZero() && r.Standby != nil && r.Corrected < l.period.Corrected
	usedBefore := l.used()
	if a.heard.IsZero() {
		l.live++
		l.demand += a.demand
		l.held += max(a.has, 0)
	}
	a.heard, a.reported = now, now
	l.setUser(a, !r.Idle)
	l.applyPromiseReport(now, a, obeys, r)
	l.reconcile(a, obeys, r)
	if obeys {
		delete(l.heldAtStop, node)
	}
	if r.Number != l.period.Number {
		r.Level, r.Owed, r.Foreign, r.Estimates = 0, 0, 0, 0
	} else if obeys {
		l.takeBack(a, r)
	}
	l.demand += r.Demand - a.demand
	a.demand, a.foreign = r.Demand, r.Foreign
	l.setEstimates(a, r.Estimates)
	l.hold(a, r.Level-r.Owed+a.granted-a.received)
	if missedCorrection { // The operator's figure has replaced the guess that the node spent all it held.
		l.period.Foreign += max(usedBefore-l.used(), 0)
	}
	l.applyForPermit(a, r)
	l.wait(a, r.Waits, r.Owed)
	l.evaluate(now)
	if r.Count != nil && r.Number == l.period.Number {
		l.tell(now, a, *r.Count)
		l.evaluate(now)
	}
	return a
}

// takeBack accounts for what a node has returned. Whatever comes twice, or from before,
// changes nothing.
func (l *Ledger) takeBack(a *account, r quota.PeriodReport) {
	if back := r.Returned - a.returned; back > 0 && !l.predatesOtherWriter(r) && r.Returned <= a.granted+l.Reserved()+l.standby.uncounted { // it may be from before a restart of either
		a.returned = r.Returned
		l.free += min(back, quota.MaxTotal)
	}
	if r.Received <= a.granted {
		a.received = max(a.received, r.Received)
	}
}

// hold notes what a node has.
func (l *Ledger) hold(a *account, has int64) {
	l.held += max(has, 0) - max(a.has, 0)
	l.owed += max(-has, 0) - max(-a.has, 0)
	a.has = has
}

func (l *Ledger) setEstimates(a *account, sum int64) {
	l.estimates, a.estimates = l.estimates+sum-a.estimates, sum
}

// stalled is the silence after which a node is not expected to settle its estimates any more.
const stalled = time.Minute

// silence is after what time without a report a node does not count any more. What it has
// is still its own.
const silence = 2 * time.Second

// Tick does what the time brings. Call it a few times a second.
func (l *Ledger) Tick(now time.Time) {
	l.advance(now)
	for _, a := range l.accounts {
		if now.Sub(a.heard) > silence {
			l.lose(a)
		}
		if now.Sub(a.reported) > stalled || a.dead {
			l.giveUp(a)
		}
	}
	l.giveUpAwaited(now)
	l.evaluate(now)
}

// lose takes a silent node out of the sums.
func (l *Ledger) lose(a *account) {
	if a.heard.IsZero() {
		return
	}
	a.heard = time.Time{}
	l.setUser(a, false)
	l.wait(a, nil, 0)
	l.live--
	l.demand -= a.demand
	l.held -= max(a.has, 0)
}

// Forget ends the account of a node.
func (l *Ledger) Forget(node string) {
	if a := l.accounts[node]; a != nil {
		l.giveUp(a)
		l.owed -= max(-a.has, 0)
		delete(l.accounts, node)
	}
}
