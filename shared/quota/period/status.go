package period

import (
	"time"

	"apiproxy.internal/shared/quota"
)

// Status is a window at one moment, in thousandths of a unit.
type Status struct {
	Number  int64
	End     time.Time // the next boundary
	Limit   int64
	Used    int64 // in this period: ours, with what was lost in crashes, and foreign use
	Foreign int64 // of that, what others used
	Unspent int64 // reserved: free, at nodes that are heard, or estimated for requests in flight
	Free    int64
	// Needed is the least rest that still serves requests like the last one; 0 = unknown.
	Needed  int64
	Standby int64 // not reserved: what nodes may draw without a leader
	// Unaccounted is what absent or crashed nodes may or may not have spent, and the use assumed after a restore.
	// It is not in Used or Standby.
	Unaccounted int64
	// Unavailable is the part of Unaccounted that no request gets.
	Unavailable int64
	// Withheld is what no node can get because it is promised to silent ones.
	Withheld int64
	// Assumed is the part of Unaccounted that is charged for the time since a restored copy was made.
	Assumed int64
	// Forecast is when all will be spent at the pace of the last day, or of the last hour
	// for windows of up to a day. Zero = not before End, or too little is known.
	Forecast time.Time
	// Trend is the forecast if pacing saves no more than it did recently. It is zero without pressure.
	Trend time.Time
	// Unpaced says that Forecast still includes the pace from before pacing was turned on.
	Unpaced bool
	// Pressure is 0 unless the window is paced.
	Pressure quota.Pressure
	// Spacing is the time between usual requests at which the rest lasts. It is 0 while pacing has more to give.
	Spacing time.Duration
	// Demand is what nodes have lately spent in a second.
	Demand int64
	// Corrected is that of History.
	Corrected int64
}

// used is what is used in the period, with what was lost in crashes.
func (l *Ledger) used() int64 { return l.spent() + l.period.Foreign }

// Status is the window at now.
func (l *Ledger) Status(now time.Time) Status {
	l.advance(now)
	estimates := min(l.outstanding()+l.carried.estimates, max(l.used()-l.carried.held, 0)) // an operator may have lowered the total
	used := l.used() - l.carried.held - estimates
	pace := l.pace.perSecond(now, l.used()-estimates-l.unsettled(), counts(l.length(now)))
	promised := l.promised()
	unknown := min(l.heldBySilent()+l.unsettled()+l.period.Assumed, max(used, 0))
	shown := unknown
	if shown < unit/10 { // These are the thousandths by which writes raise the total.
		shown = 0
	}
	left := l.params.Limit - used + l.unsettled() - l.withheldUnsettled()
	if !l.hasEvidence(now, pace, left) {
		pace = 0
	}
	var trend time.Time
	if l.pressure > 0 {
		trend = forecast(now, left, pace, l.period.End)
	}
	if l.params.Paced && l.pressure < nearlyFull {
		pace = 0
	}
	return Status{
		Number: l.period.Number, End: l.period.End, Limit: l.params.Limit,
		Used:    used - unknown,
		Foreign: l.period.Foreign - l.period.Assumed - l.period.Carried + l.carried.foreign, Unspent: l.units.Free() + l.held + l.carried.held + estimates, Free: l.units.Free(),
		Needed:      min(l.lastCost, l.params.Limit/100),
		Standby:     promised.Withheld - promised.Absent,
		Unaccounted: promised.Absent + promised.Released + shown,
		Unavailable: max(l.params.Limit-(used-unknown)-left, 0) + promised.Absent,
		Demand:      l.demand,
		Corrected:   l.History(now).Corrected,
		Withheld:    min(promised.Silent, max(left, 0)),
		Assumed:     l.period.Assumed,
		Forecast:    forecast(now, left, pace, l.period.End),
		Trend:       trend,
		Unpaced:     l.pace.unpaced,
		Pressure:    l.pressure,
		Spacing:     l.spacing(now, left),
	}
}
