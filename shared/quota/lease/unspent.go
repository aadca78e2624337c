package lease

import (
	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/quota/limit"
)

// Unspent is the units of a period that a node keeps across a clean restart, because no leader
// was there to take them back. Amounts are in thousandths of a unit.
type Unspent struct {
	// Number identifies the period.
	Number int64 `json:"period"`
	// Level is the units that the node holds. Below 0 it is a debt.
	Level int64 `json:"level"`
	// Series identifies the node's balance at the leader, and Net is its units received less returned.
	// With them a leader can tell the restart from a crash.
	Series uint64 `json:"series,omitempty"`
	Net    int64  `json:"net,omitempty"`
	// Left is the time until the boundary, in nanoseconds.
	Left int64 `json:"left"`
	// The remaining fields are the leader's last figures. See quota.PeriodAnswer.
	Rest      int64 `json:"rest"`
	Total     int64 `json:"total"`
	Spare     int64 `json:"spare,omitempty"`
	Foreign   int64 `json:"foreign"`
	Carried   int64 `json:"carried,omitempty"`
	Corrected int64 `json:"corrected,omitempty"`
}

// Keep stops returning units while no leader would receive them. Follow ends that for a new leader.
func (p *Period) Keep() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.keeping = true
}

// Unspent removes and returns the units that remain after the last report (Return).
func (p *Period) Unspent(now int64) Unspent {
	p.mu.Lock()
	defer p.mu.Unlock()
	x := p.piece.Load()
	debt := min(x.bucket.Balance(now), 0)
	return Unspent{
		Number: x.number, Level: (x.bucket.Withdraw(now, 0) + debt) / micro, Left: x.end.Load() - now,
		Series: p.series, Net: p.earlier + p.received - p.returned,
		Rest: p.elsewhere.Load(), Total: p.total, Spare: p.spareOfTotal, Foreign: p.answer.Foreign, Carried: p.answer.Carried, Corrected: p.answer.Corrected,
	}
}

// Resume gives a new Period the units that the previous process has left.
func (p *Period) Resume(now int64, u Unspent) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.queue.activity.wakeLocked(now)
	p.outdated.Store(false)
	switch x := p.piece.Load(); {
	case u.Number < x.number:
		return
	case u.Number == x.number: // Restore has begun this period already.
		x.finish(now + u.Left)
		p.standby.unsettled = 0 // The stop was clean, so no unit is unaccounted.
	default:
		p.begin(now, u.Number, now+u.Left)
	}
	p.total, p.answer.Foreign, p.answer.Carried, p.answer.Corrected = u.Total, u.Foreign, u.Carried, u.Corrected
	p.spareOfTotal = u.Spare
	p.elsewhere.Store(u.Rest)
	if u.Series != 0 {
		p.series = u.Series
		p.earlier = u.Net
	}
	if u.Level < 0 {
		p.piece.Load().bucket.Owe(now, min(-u.Level, maxCost)*micro)
	}
	p.piece.Load().bucket.Reshape(now, limit.Share{Capacity: quota.MaxCapacity}, min(max(u.Level, 0), quota.MaxCapacity/micro)*micro)
}
