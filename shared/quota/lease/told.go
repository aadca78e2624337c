package lease

import (
	"apiproxy.internal/shared/quota"
)

// Told is what an answer of the provider tells of a window.
type Told struct {
	Begin int64 // when its request was sent
	Cost  int64 // of that request, in thousandths of a unit, as is Used
	Used  int64 // by all who use the account
	Left  int64 // until the window begins anew, in nanoseconds; 0 = it is not told
	Probe bool  // it is the response to a usage probe
	// HasLimit says that a header has stated the limit too. Every such count has to be told.
	HasLimit bool
}

// tellEvery is how often what answers tell is worth reading.
const tellEvery = quota.Second / 2

// Listens reports whether it is time to Tell again.
func (w *Window) Listens(now int64) bool {
	return w.period != nil && now >= w.period.listens.Load()
}

// AwaitsPeriod reports whether the leader has yet to name the current period. A count that is told
// until then is dropped, because it belongs to no period.
func (w *Window) AwaitsPeriod(now int64) bool {
	return w.period != nil && now >= w.period.piece.Load().end.Load()
}

// Tell takes in what an answer tells that has come at now. Only periods can use it.
func (w *Window) Tell(now int64, t Told) {
	p := w.period
	if p == nil {
		return
	}
	isDue := w.Listens(now)
	if isDue {
		p.listens.Store(now + tellEvery)
	}
	p.mu.Lock()
	overtaken := t.HasLimit && t.Begin < p.toldAt && t.Used < p.told.Used
	if !overtaken {
		p.told, p.toldAt, p.toldOf = t, now, p.piece.Load().number
	}
	p.mu.Unlock()
	if p.alone && (isDue || !t.HasLimit) { // else it has time until the next heartbeat
		p.signal()
	}
}

// inFlight is a value of Charge.free that marks a charge of known price in a period, until it is settled.
const inFlight = -3

// nearlySpent is the number of requests left below which each count is reported at once. It may free
// the units for the next one.
const nearlySpent = 10

// period returns the period and the piece that the charge was taken from, or nil if that is over.
func (c *Charge) period() (*Period, *piece) {
	if c.bucket == nil {
		return nil, nil
	}
	p, isPeriod := c.queue.source.(*Period)
	if !isPeriod {
		return nil, nil
	}
	x := p.piece.Load()
	if x.bucket != c.bucket {
		return nil, nil
	}
	return p, x
}

// Fail says that the attempt has failed, so that its cost is a guess. It comes before Settle.
func (c *Charge) Fail(cost int64) {
	p, x := c.period()
	if p == nil {
		return
	}
	x.failed.Add(cost)
	if p.alone {
		p.signal()
	}
}

func (c *Charge) endFlight(now int64) {
	c.free = 0
	p, x := c.period()
	if p == nil {
		return
	}
	x.inFlight.Add(-c.cost)
	hasCount := now < p.listens.Load()
	if hasCount && p.elsewhere.Load()/nearlySpent < c.cost {
		p.mustReport.Store(true)
		p.signal()
	}
}

// count is what the next report says of it; nil = nothing is new.
func (p *Period) count(now, number int64) *quota.PeriodCount {
	t := p.told
	if p.toldAt == 0 || p.toldOf != number {
		return nil
	}
	c := &quota.PeriodCount{Used: t.Used, Cost: t.Cost, Sent: now - t.Begin, Probe: t.Probe, HasLimit: t.HasLimit}
	if t.Left > 0 {
		c.Left = max(t.Left-(now-p.toldAt), 1)
	}
	p.toldAt = 0
	return c
}
