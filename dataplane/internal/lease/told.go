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
}

// tellEvery is how often what answers tell is worth reading.
const tellEvery = quota.Second / 2

// Listens reports whether it is time to Tell again.
func (w *Window) Listens(now int64) bool {
	return w.period != nil && now >= w.period.listens.Load()
}

// Tell takes in what an answer tells that has come at now. Only periods can use it.
func (w *Window) Tell(now int64, t Told) {
	p := w.period
	if p == nil {
		return
	}
	p.listens.Store(now + tellEvery)
	p.mu.Lock()
	p.told, p.toldAt, p.toldOf = t, now, p.piece.Load().number
	p.mu.Unlock()
	if p.alone { // else it has time until the next heartbeat
		p.signal()
	}
}

// count is what the next report says of it; nil = nothing is new.
func (p *Period) count(now, number int64) *quota.PeriodCount {
	t := p.told
	if p.toldAt == 0 || p.toldOf != number {
		return nil
	}
	c := &quota.PeriodCount{Used: t.Used, Cost: t.Cost, Sent: now - t.Begin, Probe: t.Probe}
	if t.Left > 0 {
		c.Left = max(t.Left-(now-p.toldAt), 1)
	}
	p.toldAt = 0
	return c
}
