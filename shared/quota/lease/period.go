package lease

import (
	"math"
	"math/rand/v2"
	"sync"
	"sync/atomic"

	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/quota/limit"
)

// Period is a node's part of a window whose total begins anew at each boundary. What the
// leader has handed over is the node's own until the boundary, and dies there. Amounts
// are in thousandths of a unit. All methods may be called at the same time.
type Period struct {
	lowWater       chan<- struct{}
	alone          bool
	started        int64
	piece          atomic.Pointer[piece]
	elsewhere      atomic.Int64 // what the node may still get in this period, beside the piece
	transfers      transfers    // between elsewhere and the piece
	listens        atomic.Int64 // from then on answers of the provider are worth reading
	outdated       atomic.Bool  // the part was idle, and the leader has not responded since
	theirEstimates atomic.Int64 // estimates of requests in flight at other nodes
	keep           atomic.Int64 // quota.PeriodAnswer.Keep
	mustReport     atomic.Bool  // the node has a debt, or more than keep

	mu           sync.Mutex
	answer       quota.PeriodAnswer // newest
	received     int64              // from this leader in this period, as is returned
	returned     int64
	returning    unitsReturning
	earlier      int64 // see quota.PeriodReport, as for series
	series       uint64
	total        int64 // highest of this period
	spareOfTotal int64 // see quota.PeriodAnswer.Spare
	spent        int64 // in periods that are over
	answered     int64 // the newest report that was answered
	expected     int64 // likewise of any window, when the part ceased to be idle
	recap        bool  // see quota.PeriodReport
	asked        int64 // the newest urgent report
	late         bool  // the newest answer came after the boundary of which it told
	leaving      bool
	keeping      bool // see Keep
	demand       demand
	queue        queue
	standby      periodStandby
	pauses       pauses

	told   Told
	toldAt int64 // 0 = it is reported
	toldOf int64 // the period
}

// piece is what a node has of one period.
type piece struct {
	number int64
	began  int64         // when the node heard of it; math.MinInt64 if it may be older
	bucket *limit.Bucket // of micro-units, which earns nothing
	end    atomic.Int64
	// estimates are the charges that are not settled yet, if refunds are expected.
	estimates atomic.Int64
	inFlight  atomic.Int64 // the same for known prices
	failed    atomic.Int64 // see quota.PeriodReport
	pressure  atomic.Int64 // quota.PeriodAnswer.Pressure
	saved     atomic.Int64 // see Window.Save
	withheld  atomic.Int64 // quota.PeriodAnswer.Unsettled
}

// micro is how many micro-tokens a thousandth of a unit is: a token is a unit.
const micro = quota.Token / 1000

// NewPeriod returns a part that has nothing and refuses all. It signals lowWater when the
// node should look at UrgentAt. alone says that who hands over is in the same process.
func NewPeriod(now int64, lowWater chan<- struct{}, alone bool) *Period {
	p := &Period{
		lowWater: lowWater, alone: alone, started: now, series: rand.Uint64() | 1,
		answered: math.MinInt64 / 2, expected: math.MinInt64 / 2, asked: math.MinInt64 / 2,
		demand: demand{at: now, active: math.MinInt64 / 2},
	}
	p.queue.source = p
	p.begin(now, 0, now)
	return p
}

// begin begins with nothing of another period, which goes on until end at least.
func (p *Period) begin(now, number, end int64) {
	began := int64(math.MinInt64)
	if old := p.piece.Load(); old != nil {
		taken, _ := old.bucket.Counts()
		p.spent += taken
		if old.number != 0 {
			began = now
		}
	}
	x := &piece{number: number, began: began, bucket: limit.NewShare(now, p.lowWater)}
	x.finish(end)
	p.received, p.returned, p.total, p.spareOfTotal = 0, 0, 0, 0
	p.returning = nil
	p.earlier = 0
	p.standby.beginPeriod()
	p.theirEstimates.Store(0)
	p.piece.Store(x)
}

func (x *piece) finish(end int64) {
	x.end.Store(end)
	x.bucket.End(end)
}

// take takes from what the node has.
func (p *Period) take(now, cost int64) (Charge, limit.Decision) {
	if cost > 0 && p.queue.patient.Load() > 0 {
		return Charge{}, p.describe(now, cost, p.piece.Load().bucket.Refuse(now, cost*micro))
	}
	return p.grant(now, cost*micro)
}

func (p *Period) grant(now, tokens int64) (Charge, limit.Decision) {
	x := p.piece.Load()
	c := Charge{bucket: x.bucket, queue: &p.queue, cost: tokens / micro}
	open := &x.inFlight
	if c.cost > 0 {
		c.free = inFlight
	}
	if c.cost > 0 && p.queue.refunds.Load() {
		if x.bucket.Level(now) < tokens {
			return Charge{}, p.describe(now, c.cost, x.bucket.Refuse(now, tokens))
		}
		c.free, open = unsettled, &x.estimates
	}
	open.Add(c.cost) // This comes first, see levelAndEstimates.
	d := x.bucket.TakeAmount(now, tokens)
	if d.OK {
		return c, p.describe(now, c.cost, d)
	}
	open.Add(-c.cost)
	return Charge{}, p.describe(now, c.cost, d)
}

func (p *Period) level(now int64) int64 {
	if b := p.piece.Load().bucket; !b.Ended(now) {
		return b.Level(now)
	}
	return 0
}

func (*Period) due(_, _ int64) int64 { return limit.Never }

// isContended reports whether a refusal may be due to patient requests, with a leader to serve them.
func (p *Period) isContended(now int64) bool {
	if p.queue.patient.Load() == 0 {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.alone || now-p.answered < quota.StandbyAfter
}

// patience is how long a request waits for units. It is a few milliseconds mostly. But
// what is handed out has to be on a disk before, and some disks are slow at times: rather
// late than refused.
const patience = quota.Second / 2

// estimate is Window.Estimate.
func (p *Period) estimate(now, cost, arrived int64) int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.noticePause(now)
	return p.turn(now, cost, p.queue.ahead(arrived)/micro)
}

// turn is the time until a request is served that has so much ahead of it.
func (p *Period) turn(now, cost, ahead int64) int64 {
	needed := cost + ahead
	if p.queue.refunds.Load() { // those ahead may give theirs back too
		needed = cost
	}
	switch {
	case p.needsReset(now, needed):
		return quota.Stretch(p.piece.Load().end.Load() - now)
	case p.alone || now-max(p.answered, p.expected, p.started) < failoverTime: // a leader is there, or expected
		return 0
	}
	return p.standbyWaitTime(now, cost, ahead)
}

// Queue is Window.Queue.
func (p *Period) Queue(now, cost int64, d limit.Decision, t Turn) *Ask {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.noticePause(now)
	ahead, unled := p.queue.ahead(t.Arrived)/micro, !p.alone && now-max(p.answered, p.expected) >= quota.Fresh
	if t.Deadline == 0 && (p.cannotGetSoon(now, cost) || unled && p.standbyWaitTime(now, cost, ahead) > patience) ||
		t.Deadline != 0 && p.turn(now, cost, ahead) > max(t.Deadline-now, 0) {
		return nil
	}
	until := max(t.Deadline, now+patience)
	if turn := p.standbyWaitTime(now, cost, ahead); !unled && turn <= quota.StandbyAfter { // the leader may have died just now
		until = max(until, now+turn+patience/2)
	}
	a := p.queue.enter(now, cost*micro, d, t, until, 0)
	p.signal()
	return a
}

func (p *Period) signal() {
	select {
	case p.lowWater <- struct{}{}:
	default: // it is signalled already
	}
}

// UrgentAt is Lease.UrgentAt.
func (p *Period) UrgentAt() int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	x := p.piece.Load()
	waiting, news := p.queue.waiting()
	switch {
	case p.mustReport.Load():
		return p.asked + waitGap
	case waiting && !p.standby.mustConfirm && p.awaitsReset(p.asked):
		return x.end.Load()
	case news, p.standby.mustConfirm, waiting && p.late: // the next period may begin at any moment
		return p.asked + waitGap
	case waiting, p.answer.Keep > 0 && x.bucket.BelowLowWater():
		return p.asked + retryGap
	}
	return math.MaxInt64
}

// awaitsReset reports whether the queue stands still until the boundary. The leader need not
// hear of it until then.
func (p *Period) awaitsReset(now int64) bool {
	cost, patient := p.queue.first()
	return patient && p.needsReset(now, cost/micro)
}

// Report is the next report. What it returns is out of the bucket.
func (p *Period) Report(now int64, urgent bool) quota.PeriodReport {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.noticePause(now)
	x, idle := p.piece.Load(), p.reviewUse(now)
	p.mustReport.Store(false)
	// The balance is read later, so it includes the cost of a request whose permit goes back.
	permit, hasPermit := p.queue.reportPermit()
	estimates := x.estimates.Load() // It is read before and after the balance, see levelAndEstimates.
	flying := x.inFlight.Load()     // So is this.
	taken, _ := x.bucket.Counts()
	one := float64(quota.Costs{Usual: p.answer.Usual * micro}.One())
	if urgent {
		p.asked = now
	} else {
		settled := taken - max(estimates, x.estimates.Load())*micro
		p.demand.sample(now, p.spent+settled, one)
	}
	if !p.keeping && !p.standby.hasBegun(now) && (p.leaving || now-p.answered < quota.Fresh || p.alone) {
		p.transfers.begin()
		back := x.bucket.Withdraw(now, p.answer.Keep*micro) / micro
		p.returned += back
		p.elsewhere.Add(back)
		p.transfers.end()
		if back > 0 {
			p.returning = append(p.returning, returnedUnits{now, back})
		}
	}
	x.bucket.ResetLowWater()
	balance := x.bucket.Balance(now) / micro
	flying = max(flying, x.inFlight.Load())
	var failed int64
	if p.alone || now-p.answered < quota.StandbyAfter { // Otherwise they wait for the next leader.
		failed = x.failed.Swap(0)
	}
	callers := p.callerUses(now)
	var waits []int64
	var waiters []string
	if !p.awaitsReset(now) {
		waits, waiters = p.queue.waits()
	}
	for i := range waits {
		waits[i] /= micro
	}
	return quota.PeriodReport{
		Earlier: p.earlier, Series: p.series, Permit: permit, HasPermit: hasPermit, Saved: x.savedForReport(),
		Number: x.number, Received: p.received, Returned: p.returned,
		Level: max(balance, 0), Owed: max(-balance, 0),
		Demand: whole(p.demand.sustained(one)) / micro,
		Waits:  waits, Total: p.total, Spare: p.spareOfTotal, Foreign: p.answer.Foreign, Count: p.count(now, x.number),
		Carried: p.answer.Carried, Corrected: p.answer.Corrected, Standby: p.standby.report(now),
		Idle: idle, Recap: p.recap, Estimates: max(estimates, x.estimates.Load()), InFlight: flying, Failed: failed,
		Unsettled: p.answer.Unsettled, Callers: callers, Waiters: waiters,
	}
}

// Follow says that the node obeys another leader from now on, whose sums begin at 0. What
// the node has is still its own.
func (p *Period) Follow() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.earlier += p.received - p.returned
	p.received, p.returned, p.keeping, p.standby.stamp = 0, 0, false, 0
	p.reportToNewLeader()
	p.queue.reportAllCallers()
}

// Apply takes in an answer to the report that was sent at nonce. Answers that come twice
// or out of order change nothing that they should not.
func (p *Period) Apply(now, nonce int64, a quota.PeriodAnswer) {
	a = a.Sane()
	p.mu.Lock()
	defer p.mu.Unlock()
	x := p.piece.Load()
	if p.leaving || a.Number < x.number {
		return
	}
	// The boundary comes so long after the report was heard, which was after it left.
	end := nonce + min(a.Left-a.Left/quota.Drift, quota.Forever-max(nonce, 0))
	p.transfers.begin()
	if a.Number > x.number {
		p.begin(now, a.Number, end)
		x = p.piece.Load()
		p.answered = min(p.answered, nonce)
	}
	isNewest := nonce >= p.answered
	if isNewest {
		p.answered, p.answer = nonce, a
		p.returning = p.returning.after(nonce)
		p.elsewhere.Store(a.Rest + p.returning.sum())
		p.theirEstimates.Store(a.Estimates)
		x.pressure.Store(int64(a.Pressure))
		x.withheld.Store(a.Unsettled)
		if p.keep.Swap(a.Keep) > 0 && a.Keep == 0 { // A request at another node may wait for the stock.
			p.mustReport.Store(true)
			p.signal()
		}
		p.outdated.Store(false)
		x.finish(end)
		p.late = now >= end
	}
	if p.recap = false; a.Total > p.total || a.Total == p.total && a.Spare > p.spareOfTotal {
		p.total, p.spareOfTotal = a.Total, a.Spare
	}
	p.applyPromise(now, nonce, end, a)
	add := a.Granted - p.received
	if add > 0 {
		p.received = a.Granted
		x.bucket.Reshape(now, limit.Share{Capacity: quota.MaxCapacity, Low: p.answer.Keep / 2 * micro}, min(add, quota.MaxTotal)*micro)
	}
	p.transfers.end()
	if isNewest {
		p.applyCeilings(now)
	}
	if p.queue.applyPermit(a) {
		p.queue.serve(now)
		p.signal()
	} else if add > 0 {
		p.queue.serve(now)
	}
	if now < end {
		p.redescribe(now)
		level, estimates := p.levelAndEstimates(now)
		refunds := min(estimates+p.recoverable(now), quota.MaxCapacity/micro)
		recent := now - refundTransit
		if p.alone {
			recent = limit.Never
		}
		p.queue.refuse((p.answer.Rest+p.returning.sum())*micro+level, refunds*micro, end, recent)
	}
}

// redescribe updates the refusals of waiting requests, which date from before the leader's response.
func (p *Period) redescribe(now int64) {
	p.queue.mu.Lock()
	defer p.queue.mu.Unlock()
	for e := p.queue.asks.Front(); e != nil; e = e.Next() {
		a := askAt(e)
		a.decision = p.describe(now, a.cost/micro, a.decision)
	}
}

// Return is the last report: everything unspent goes back, and nothing is taken in any
// more. It may be asked for again, in case it is lost.
func (p *Period) Return(now int64) quota.PeriodReport {
	p.mu.Lock()
	p.leaving, p.answer.Keep = true, 0
	p.mu.Unlock()
	return p.Report(now, false)
}
