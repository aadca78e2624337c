// Package lease is a node's side of one limit of the cluster: which part of it
// the node may spend, until when, and what it says to the leader. The request
// path sees a limit.Bucket and nothing else; everything here runs a few times a
// tick. Pure: times and messages are arguments, and nothing is sent from here.
// All times are of the node's clock, which goes on while the machine sleeps: a
// lease ends asleep too, for those who count on it.
//
// Why no message can make the node admit too much: it only ever adds what an
// answer grants it, once (the sums in it count up), and it returns only what it
// has taken out of its bucket before. See package quota for the whole
// argument, and docs/internals/limit-model.md.
package lease

import (
	"math"
	"sync"
	"sync/atomic"

	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/quota/limit"
)

// Mode is how a lease stands.
type Mode uint8

// The modes of a lease.
const (
	None    Mode = iota // there has been no lease in this process
	Leased              // answered lately
	Holding             // no answer for some time: goes on earning its share
	Closed              // the share has ended, or was returned: refuses
)

func (m Mode) String() string { return [...]string{"none", "leased", "holding", "closed"}[m] }

const (
	// early is how long before its tokens end a node without answers gives up
	// those that it could not keep, so that a late tick refuses no request.
	early = quota.Second / 5
	// retryGap is when an urgent report without an answer counts as lost.
	retryGap = 2*quota.Delay + quota.Tick/5
	// Where requests wait for the answer, the next one asks almost at once too.
	waitGap = 2 * quota.Second / 1000
	// unheard is the silence after which a node returns no tokens: nobody may be there
	// who takes them in, and with them would go the capacity that its rate needs.
	unheard = 4 * quota.Tick
	// headroom is the least capacity beside its tokens that is worth having, in requests:
	// tokens are returned with their capacity, and the answer that brings it again may be
	// lost.
	headroom = quota.ThinBurst / 2
)

// Lease is the lease of one limit. All methods may be called at the same time.
type Lease struct {
	limiter
	spare     atomic.Int64           // see quota.Answer
	successor atomic.Pointer[Window] // see HandOver

	mu          sync.Mutex
	start       int64 // nonces before it are not of this lease
	held        quota.Holding
	received    quota.Sum
	returned    quota.Sum
	refunded    uint64       // see quota.Report
	last        quota.Answer // newest in force
	reports     uint64
	leased      bool  // an answer or a saved lease was applied
	renewed     int64 // the newest report that was answered
	omitted     int64 // likewise, of the reports that omitted the lease
	until       int64 // the end of the lease
	aged        bool  // held.Aged since renewed
	asked       int64 // the newest urgent report
	handoverAt  int64 // when a thin limit last went to another leader, or on standby; see handoverWait
	ampleAt     int64 // when the leader last had plenty to lend
	waiting     bool  // for its answer
	leaving     bool
	demand      demand
	standby     standby
	responses   responses
	loanReturns loanReturns
	pauses      pauses
	drain       drain
	renewalDue  int64 // after a pause, requests wait for a new share until then
}

// New returns a lease that holds nothing and refuses all. Its bucket signals
// lowWater when the node should look at UrgentAt.
func New(now int64, lowWater chan<- struct{}) *Lease {
	l := &Lease{start: now, ampleAt: math.MinInt64 / 2, asked: math.MinInt64 / 2, handoverAt: math.MinInt64 / 2, demand: demand{at: now, active: math.MinInt64 / 2}}
	l.bucket, l.queue.source = limit.NewShare(now, lowWater), &l.limiter
	return l
}

// Bucket is what requests take from. It is the same for the life of the lease.
func (l *Lease) Bucket() *limit.Bucket { return l.bucket }

// UrgentAt is the moment from which on a report should be sent before the next tick,
// because the bucket has run low; math.MaxInt64 while it has not. scarce is the least time
// since the last report, of any kind, while the pool has little to give anyway.
func (l *Lease) UrgentAt(scarce int64) int64 {
	low := l.bucket.BelowLowWater()
	if !low && !l.sliding() {
		return math.MaxInt64
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	gap := int64(0)
	switch {
	case l.standby.active, l.queue.activity.isIdle():
		return math.MaxInt64
	case !low: // borrowed slots go back as soon as they are free
		return max(l.slots.surplusAt(l.asked), l.asked+quota.Delay)
	case l.last.Wait > 0:
		gap = waitGap
	case l.last.Scarce:
		return max(l.asked, l.demand.at) + scarce
	case l.waiting:
		gap = retryGap
	}
	return l.asked + gap
}

// Report is the next report. At each tick, urgent is false. What it returns is
// out of the bucket; if it must be lost it is lost, the next report carries it
// again. When Saved has changed to less, keep that before the report is sent.
func (l *Lease) Report(now int64, urgent bool) quota.Report {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.reviewUse(now)
	l.expire(now)
	l.endDrain(now)
	taken, refused := l.counts(now)
	count := taken + l.bucket.Missed()
	lately := max(l.demand.fast, l.demand.rate(now, count))
	if !urgent {
		l.demand.sample(now, count, float64(l.one()))
	} else {
		l.asked, l.waiting = now, true
	}
	l.refunded += uint64(l.bucket.TakeExcess(now)) // before what does not fit is lost
	if l.queue.serve(now); l.pooled() {
		l.tidyPooled(now, urgent)
	} else {
		l.tidy(now, urgent)
	}
	l.bucket.ResetLowWater()
	l.reports++
	estimates := l.estimates.Load() // A request counts its estimate until after its refund, so this is read first.
	refunded := l.allRefunds()
	l.loanReturns.report(now, l.returned.Tokens+refunded, l.borrows.Load())
	r := quota.Report{
		Term: l.last.Term, Seq: l.reports, Nonce: now,
		Received: l.received, Returned: l.returned,
		Demand:   whole(l.demand.slow),
		Now:      whole(lately),
		Urgent:   urgent,
		Last:     l.queue.activity.isIdle(),
		Admitted: uint64(max(taken, 0) / quota.Token),
		Refused:  refused,
		Waited:   l.queue.waited(),
		Refunded: refunded,
		Stocks:   true,
		Stamp:    l.last.Stamp, Standby: l.last.Standby, Window: l.last.Window,
	}
	balance := l.bucket.Balance(now)
	if l.sliding() {
		balance, r.Next, _ = l.slots.state(now)
	}
	r.Level = max(balance, 0)
	r.Estimates = max(estimates, l.estimates.Load())
	if l.namesCosts() {
		l.queue.named(now)
		r.Waits, _ = l.queue.waits()
		r.Owed = max(-balance, 0)
		r.Backlog, r.Patient = l.queue.backlog()
	}
	if r.Patient { // a queue is demand too, but for no more than the whole rate
		r.Demand = max(r.Demand, min(r.Demand+2*min(r.Backlog, quota.MaxDemand), l.last.Pace/1000))
		r.Now = max(r.Now, r.Demand)
	}
	return r
}

// namesCosts reports whether the leader lends by the costs of waiting requests. Otherwise it
// goes by the count of refusals.
func (l *Lease) namesCosts() bool {
	return l.last.Usual != 0 || l.pooled() || l.last.Pace > 0 && l.queue.patient.Load() > 0
}

// one is the usual cost of a request.
func (l *Lease) one() int64 { return quota.Costs{Usual: l.last.Usual}.One() }

// tidy returns what the leader asked for and what others need more.
func (l *Lease) tidy(now int64, urgent bool) {
	left := l.held
	left.Rate = min(left.Rate, l.last.TargetRate)
	keep := int64(quota.MaxCapacity)
	heard := now-l.renewed < unheard
	if m := l.last.Cap; m > 0 && heard {
		keep = m
	}
	switch {
	case urgent, !heard:
	case l.last.Wait > 0: // who waited for tokens has them
		keep = 0
	case l.queue.patient.Load() > 0: // they are saved up for the first in the queue
	case l.last.Scarce:
		keep = min(keep, max(l.need(now, left.Rate), l.bucket.Level(now)-left.Capacity+l.leastCapacity(left.Rate)))
	}
	tokens := l.bucket.Withdraw(now, keep)
	level := l.bucket.Level(now)
	if left.Rate == 0 { // a fraction that never becomes a token
		tokens += l.bucket.Withdraw(now, level-level%l.one())
		level -= level % l.one()
	}
	beside := min(l.last.Reserve, quota.Beside(left.Rate))
	left.Capacity = min(left.Capacity-tokens, max(level+beside, l.last.Reserve))
	l.giveBack(now, left, tokens)
}

// leastCapacity is what stays with a rate when tokens are returned: headroom, or what a high
// rate earns in a quota.Delay. Requests that come together reach the bucket in any order.
func (l *Lease) leastCapacity(rate int64) int64 {
	moment, _ := quota.Earned(rate, quota.Delay, 0)
	return min(l.last.Reserve, max(headroom*l.one(), moment))
}

// need is how many tokens the node keeps while others need them more: what it uses
// until the next answer, or if it has no requests what its rate earns in a while, and one
// for the next request, if any is to be expected.
func (l *Lease) need(now int64, rate int64) int64 {
	one := l.one()
	switch {
	case l.demand.slow < float64(one)/100:
		return min(l.last.Reserve, quota.Refill(rate))
	case l.demand.idle(now) > quota.Second:
		return min(l.last.Reserve, quota.Refill(rate)+one)
	}
	return whole(l.demand.fast*float64(quota.Tick+2*quota.Delay)/quota.Second) + one
}

// giveBack leaves the node with left; tokens are out of the bucket already.
func (l *Lease) giveBack(now int64, left quota.Holding, tokens int64) {
	p := quota.Part{Holding: quota.Holding{Rate: l.held.Rate - left.Rate, Capacity: l.held.Capacity - left.Capacity}, Tokens: tokens}
	if p == (quota.Part{}) {
		return
	}
	l.returned = l.returned.Plus(p)
	l.held = left
	l.reshape(now, 0)
}

func (l *Lease) reshape(now int64, add int64) {
	l.borrows.Store(l.pooled() && !l.standby.active)
	if l.pooled() {
		l.reshapePooled(now, add)
		return
	}
	l.slots.setSize(now, 0, 0, 0)
	l.slots.window.Store(0)
	l.refunded += uint64(l.bucket.TakeExcess(now))
	low := l.last.Low
	if l.last.Wait == 0 {
		low = max(low, l.one())
	}
	l.bucket.Reshape(now, limit.Share{Rate: l.held.Rate, Capacity: l.held.Capacity, Low: low}, add)
}

// Apply takes an answer in and says whether a report should be sent at once.
// Answers that come twice or out of order change nothing that they should not. One to
// a report older than quota.Fresh must not come here: package member refuses it.
func (l *Lease) Apply(now int64, a quota.Answer) (report bool) {
	a = a.Sane()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.expire(now)
	if l.leaving || l.queue.activity.isIdle() || a.Term < l.last.Term || a.Nonce < l.start || a.Nonce > now {
		return false
	}
	l.responses.note(now, a.Nonce)
	switch p := a.Granted.Minus(l.received); {
	case l.prefersStandby(now, a):
		l.renew(a)
		return false
	case a.Term > l.last.Term:
		first := l.last
		first.Term, first.Seq = a.Term, 0
		if l.pooled() {
			first.Stamp = -1
			if a.Term>>32 != l.last.Term>>32 && l.last.Term != 0 && !l.sliding() {
				l.handoverAt = now
			}
		}
		l.last = first
		if a.Drop {
			l.drop(now)
		}
		report = true
	case a.Seq > l.last.Seq:
		if !p.Possible() || !(quota.Part{Holding: quota.Holding{Rate: l.held.Rate + p.Rate, Capacity: l.held.Capacity + p.Capacity}}).Possible() {
			return false
		}
		lower, first := a.Low != l.last.Low, l.last.Seq == 0
		pooled := l.pooled() || a.Stamp != 0
		// A grant that was under way is for the very capacity that the node has taken back.
		p.Tokens = max(p.Tokens-max(l.reclaimedCapacity()-l.held.Capacity, 0), 0)
		if l.isAmple() {
			l.ampleAt = now
		}
		l.last = a
		l.loanReturns.confirm(a.Nonce)
		l.spare.Store(a.Spare)
		l.theirEstimates.Store(a.Estimates)
		if l.standby.active {
			l.responses.relapseUntil = now + 2*quota.StandbyAfter
		}
		l.standby = standby{beginsAt: now + quota.StandbyAfter, loanEnd: a.Nonce + a.Life}
		l.received = a.Granted
		l.held.Rate += p.Rate
		l.held.Capacity += p.Capacity
		if l.pooled() && p.Tokens > 0 {
			l.updateExpiry() // Borrowed tokens must not be usable for as long as the stock.
		}
		if p != (quota.Part{}) || lower || pooled {
			l.reshape(now, p.Tokens)
		}
		if l.held.Rate > 0 || a.Standby > 0 { // The tokens follow the share within a few ticks.
			l.renewalDue = min(l.renewalDue, now+unheard)
		}
		waiting, _ := l.queue.waiting()
		report = a.Now || first && waiting // the leader has not been told yet what those want
	}
	l.renew(a)
	l.slots.setLoanEnd(l.standby.loanEnd) // borrowed slots are for those who wait now
	l.queue.serve(now)
	l.slots.setLoanEnd(math.MinInt64)
	awaitsRecall := l.pooled() && l.last.Lends
	if now >= l.handoverAt+handoverWait && !awaitsRecall {
		l.queue.responded(now, a.Nonce)
	}
	if l.sliding() && a.Rivals > 0 { // they were not known when the queue formed
		l.queue.prune(now, func(cost, ahead int64) int64 {
			return l.waitTime(now, cost, min(ahead, quota.MaxCapacity), l.last.Rivals)
		})
	}
	return report
}

// renew lets the lease run from the report that was answered.
func (l *Lease) renew(a quota.Answer) {
	if a.Nonce >= l.asked {
		l.waiting = false
	}
	if l.leased && a.Nonce < l.renewed {
		return
	}
	l.leased, l.aged = true, false
	l.renewed = a.Nonce
	l.until = quota.Forever
	if a.Lease < quota.Forever-max(a.Nonce, 0) {
		l.until = a.Nonce + a.Lease
	}
	every := a.Every
	if every == 0 {
		every = limit.Never
	}
	l.bucket.TellAtMost(every)
	l.updateExpiry()
}

// Return is the last report: everything unspent goes back, and nothing is taken
// in any more. It may be asked for again, in case it is lost.
func (l *Lease) Return(now int64) quota.Report {
	l.mu.Lock()
	l.leaving = true
	l.drop(now)
	l.until = now
	l.mu.Unlock()
	r := l.Report(now, false)
	r.Last = true
	return r
}
