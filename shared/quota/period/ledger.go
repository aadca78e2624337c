package period

import (
	"time"

	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/quota/period/internal/recovery"
	"apiproxy.internal/shared/quota/period/internal/reservation"
	"apiproxy.internal/shared/quota/period/internal/standby"
)

// Ledger hands out the total of one window. Not safe for simultaneous use. Its clock is
// the time of day.
type Ledger struct {
	params Params
	looked time.Time // when the calendar was asked last
	// suddenEnd is an early end of the period that only one count has stated.
	suddenEnd time.Time
	open      bool // see Open
	closed    bool // see Close

	usualLength time.Duration // of a period by the calendar, when that was asked last

	unstored bool // the store had no record of this period

	retired      bool      // no window in force has this name
	related      []*Ledger // all that count for its account's window, itself included; see carry
	carried      carried
	unattributed int64 // foreign use in a record of an older release, which may be what was carried

	// These three own their state. None of them knows the ledger.
	units    reservation.Units
	standby  standby.Shares
	recovery recovery.Balances

	period    current
	stored    stored
	review    balancesReview
	pace      pace
	sinceStep sinceStep
	pressure  quota.Pressure
	offers    offers
	noted     point // the total that the profile includes; zero = unknown

	told      told // is evaluated
	next      told // the highest count that came since
	guesses   guesses
	trial     trial
	counted   bool     // the provider has told what it has counted
	corrected bool     // an operator has given this ledger the total of the period
	marks     [12]mark // newest first

	applications []application // for the permit, oldest first
	recallsStock bool          // see recallStock
	// requested is true once a node has reported a request to this ledger.
	requested bool

	callers   competition
	accounts  map[string]*account
	waiting   []*request // first come first
	held      int64      // sum of accounts' has, where it is above 0
	owed      int64      // and where it is below
	demand    int64      // sum of their demand
	estimates int64      // sum of all accounts' estimates
	shortfall int64      // what the next write has to reserve for waiting requests
	overdrawn int64      // by how much the unpaid debts exceed what is left
	burst     int64      // what waiting requests of known price got since writes last paused; demand lags behind it
	lastCost  int64      // of a request that had to wait
	users     int        // how many nodes are active
	news      []string   // see News
	// clusterSize is that of Book.SetClusterSize.
	clusterSize int
}

// current is the part of the record that is the ledger's own. See quota.PeriodRecord for the fields.
type current struct {
	Number           int64
	Begun, End, Told time.Time
	Previous         *quota.PreviousPeriod
	Ownership        *quota.Ownership
	Failed           int64
	CountedLate      time.Time
	Profile          *quota.PeriodProfile
	Pacing           quota.PacingState
	foreignUse
}

func currentOf(r quota.PeriodRecord) current {
	return current{
		Number: r.Number, Begun: r.Begun, End: r.End, Told: r.Told, Previous: r.Previous,
		Ownership: r.Ownership, foreignUse: foreignUseOf(r),
		Failed: min(max(r.Failed, 0), quota.MaxTotal), CountedLate: r.CountedLate, Profile: r.Profile, Pacing: r.Pacing,
	}
}

func (c current) record() quota.PeriodRecord {
	return quota.PeriodRecord{
		Number: c.Number, Begun: c.Begun, End: c.End, Told: c.Told, Previous: c.Previous,
		Foreign: c.Foreign, Carried: c.Carried, Counted: c.Counted, Corrected: c.Corrected, Ownership: c.Ownership,
		Assumed: c.Assumed, Failed: c.Failed, CountedLate: c.CountedLate, Profile: c.Profile, Pacing: c.Pacing,
	}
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
		params: p, period: currentOf(found), unstored: found.Number == 0,
		stored:   stored{foreign: found.Foreign, corrected: found.Corrected, guessed: found.Failed + found.Orphaned, end: found.End, ownership: found.Ownership},
		review:   balancesReview{stored: summarize(found.Balances, found.Unsettled)},
		units:    reservation.New(writer, found, seq),
		recovery: recovery.New(found),
		accounts: make(map[string]*account),
	}
	l.standby = standby.New(found, l.process)
	l.callers.load(found.Callers)
	return l
}

// Open says that those nodes were heard that can be: from now on there is something to
// have.
func (l *Ledger) Open() { l.open = true }

// Close stops handing out, for good. Write then leaves what is free to the next ledger.
func (l *Ledger) Close() { l.closed = true }

// Flushed reports whether a closed ledger has nothing more to write.
func (l *Ledger) Flushed() bool { return !l.units.IsWriting() && l.units.Free() == 0 }

// Reserved is what all ledgers are known to have reserved in the period.
func (l *Ledger) Reserved() int64 { return l.units.Total() }

// Configure changes the parameters.
func (l *Ledger) Configure(p Params) {
	if p.Paced && !l.params.Paced {
		l.pace.beginPacing()
	}
	if p.Limit != l.params.Limit && l.params.Rule != nil {
		l.sinceStep.corrected = true
	}
	l.params, l.looked = p, time.Time{}
}

// begin begins a period of which nobody has anything yet. What waits now is served from it:
// what it was given just before the boundary may have come too late.
func (l *Ledger) begin(number int64) {
	l.endPeriodOfCallers(number)
	l.pace.past += l.used()
	l.sinceStep, l.noted = sinceStep{}, point{}
	l.period = current{Number: number, Ownership: l.period.Ownership, CountedLate: l.period.CountedLate, Profile: l.period.Profile}
	if o := l.period.Ownership; o != nil {
		l.assign(o.Owner, nil)
	}
	l.units.BeginPeriod()
	l.standby.BeginPeriod()
	l.recovery, l.review = recovery.Balances{}, balancesReview{}
	l.stored.forgetPeriod()
	l.corrected, l.unattributed, l.unstored = false, 0, true
	l.told, l.next, l.marks = told{}, told{}, [len(l.marks)]mark{}
	l.guesses, l.offers.recent = guesses{}, nil
	l.held, l.owed, l.estimates = 0, 0, 0
	for _, a := range l.accounts {
		a.beginPeriod()
	}
	for _, r := range l.waiting {
		r.served = false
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
const stalled = recovery.Timeout

// silence is after what time without a report a node does not count any more. What it has
// is still its own.
const silence = standby.Silence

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
	l.recovery.Tick(now, l.Reserved())
	l.evaluate(now)
}

// lose takes a silent node out of the sums.
func (l *Ledger) lose(a *account) {
	if a.heard.IsZero() {
		return
	}
	a.heard = time.Time{}
	l.setActive(a, false)
	l.wait(a, nil, nil, 0)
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
