package lease

import (
	"cmp"
	"math"

	"apiproxy.internal/shared/quota"
)

// The ledger of a short period gives a ceiling to a caller that has to leave units to others. The caller is then
// paced: its pacer holds back or refuses the requests beyond the ceiling. A ceiling rises as the period passes, so the
// node can tell when a request's turn comes at the earliest. Costs are micro-tokens.

// ceilingTerms is the part of a response that all ceilings share.
type ceilingTerms struct {
	quota.Remainder
	usual int64
	// at is when the response arrived, and left the time that the period then had left at most.
	at, left int64
	// until is when the ceilings end: with the period, or when the leader has fallen silent. It is 0 if callers do
	// not compete.
	until int64
}

// applyCeilings applies those of the newest response. The period's lock must be held.
func (p *Period) applyCeilings(now int64) {
	q, x, a := &p.queue, p.piece.Load(), &p.answer
	if q.callers.byCaller.Load() == nil {
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.followPeriod(now, x.number)
	all := *q.callers.byCaller.Load()
	for _, c := range all {
		c.ceiling, c.isGreedy = quota.CallerCeiling{}, false
	}
	q.callers.terms = ceilingTerms{}
	if told := a.Competition; told != nil {
		q.callers.terms = ceilingTerms{Remainder: told.Remainder, usual: cmp.Or(a.Usual, 1000), at: now, left: a.Left, until: x.end.Load()}
		if !p.alone {
			q.callers.terms.until = min(x.end.Load(), now+quota.StandbyAfter)
		}
		for _, ceiling := range told.Ceilings {
			if c := all[Caller(ceiling.Caller)]; c != nil {
				c.ceiling = ceiling
			}
		}
		for _, caller := range told.Greedy {
			if c := all[Caller(caller)]; c != nil {
				c.isGreedy = true
			}
		}
	}
	for _, c := range all {
		if c.ceiling != (quota.CallerCeiling{}) && now < q.callers.terms.until {
			c.mode.Store(paced)
		} else if c.is(paced) {
			c.endCeiling(now)
		}
	}
	q.holdBeyondCeilings(now)
	for _, c := range all {
		if c.held.Len() > 0 {
			c.refuseHopeless(now)
			c.release(now)
		}
	}
	q.serveLocked(now)
}

func (p *pacer) endCeiling(now int64) {
	p.mode.Store(unpaced)
	p.release(now)
}

// holdBeyondCeilings takes the requests that exceed their caller's ceiling out of the limit's queue. They would take
// the units that are meant for requests behind them.
func (q *queue) holdBeyondCeilings(now int64) {
	for e := q.asks.Back(); e != nil; {
		a := askAt(e)
		e = e.Prev()
		if a.pacer.is(paced) && a.pacer.untilWithinCeiling(now, 0) > 0 {
			q.unlink(a)
			a.pacer.hold(a)
			a.wake()
		}
	}
}

// refuseHopeless ends the wait of the held requests whose turn cannot come in time.
func (p *pacer) refuseHopeless(now int64) {
	first, ahead := p.held.Front(), p.backlog-p.heldCost
	for e := first; e != nil; {
		a := askAt(e)
		e = e.Next()
		wait := p.earliestTurn(now, ahead, a.cost)
		if wait == 0 || (a.patient && now+wait <= a.until) {
			ahead += a.cost
			continue
		}
		a.decision.Remaining, a.decision.RetryAfter = 0, wait
		p.queue.remove(a)
		close(a.done)
	}
	if e := p.held.Front(); e != nil && e != first {
		askAt(e).wake() // Only the first request watches the clock.
	}
}

// untilWithinCeiling is the time until a request may join the caller's others in the limit's queue.
func (p *pacer) untilWithinCeiling(now, cost int64) int64 {
	return min(p.untilRoomFor(now, p.backlog-p.heldCost+cost, 0), max(p.queue.callers.terms.until-now, 0))
}

// earliestTurn is the shortest possible time until the ceiling lets a request pass, behind requests of its caller
// that cost ahead. Like Period.turn, it assumes that all estimates are refunded and all recoverable units freed.
func (p *pacer) earliestTurn(now, ahead, cost int64) int64 {
	period := p.window.period
	if period.queue.refunds.Load() { // Those ahead may give their units back too.
		ahead = 0
	}
	return p.untilRoomFor(now, ahead+cost, period.estimates()+period.recoverable(now))
}

// untilRoomFor is the time until the caller may take that much more, if refunds (in thousandths of a unit) come
// back and nobody else takes any.
func (p *pacer) untilRoomFor(now, cost, refunds int64) int64 {
	t := &p.queue.callers.terms
	wanted := p.counts.used.Load() + cost/micro - refunds - max(p.ceiling.Granted, 0)
	if wanted <= 0 || now >= t.until {
		return 0
	}
	delay := int64(math.Ceil(t.Delay(p.ceiling.Kept, wanted, t.usual) * float64(t.left)))
	return max(min(delay-(now-t.at), p.window.period.piece.Load().end.Load()-now), 0)
}

// mayAwaitReset reports whether a request without a deadline waits for a reset that is near. Other callers may have
// spent the period although this one has asked for no more than its fair part.
func (p *pacer) mayAwaitReset(now int64) bool {
	if !p.atPeriod() || p.is(paced) || p.window.period.piece.Load().end.Load()-now > preferredWait {
		return false
	}
	p.queue.mu.Lock()
	defer p.queue.mu.Unlock()
	return now < p.queue.callers.terms.until && !p.isGreedy
}
