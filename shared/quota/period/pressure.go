package period

import (
	"math"
	"time"

	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/quota/period/internal/pacing"
)

// Pacing makes a quota last by serving older cached responses. The pressure says how much older.

// nearlyFull is the pressure from which pacing can save little more. Below it, a paced window has no
// forecast, because its recent pace will not continue.
const nearlyFull = quota.FullPressure * 9 / 10

// sinceStep is what has happened since the pacing rule's last step, beside spending.
type sinceStep struct {
	saved     int64 // what the nodes' paced responses would have cost
	corrected bool  // see pacing.Step
}

// updatePressure applies the pacing rule to the present total.
func (l *Ledger) updatePressure(now time.Time) {
	length, since := l.length(now), l.sinceStep
	l.sinceStep = sinceStep{}
	if !l.params.Paced || l.params.Limit <= 0 || length <= 0 {
		l.pressure, l.noted, l.period.Profile, l.period.Pacing = 0, point{}, nil, quota.PacingState{}
		return
	}
	used := l.used() - l.carried.held - l.outstanding()
	untilReset := min(max(l.period.End.Sub(now), 0), length)
	timeLeft := float64(untilReset) / float64(length)
	step := pacing.Step{
		Limit: l.params.Limit, Left: l.params.Limit - used, TimeLeft: timeLeft, TrafficLeft: timeLeft, UntilReset: untilReset,
		Saved: since.saved, Corrected: since.corrected,
	}
	if length <= longestProfiled {
		l.noteDemand(now, length, used, since.saved)
		step.TrafficLeft = trafficLeft(l.period.Profile, timeLeft, l.params.Limit)
	}
	var pressure float64
	l.period.Pacing, pressure = pacing.Next(l.period.Pacing, step)
	l.pressure = quota.Pressure(math.Round(pressure * float64(quota.FullPressure)))
}

// noteSaved counts what a node's paced responses have saved since its last report. Its first sum counts nothing,
// because an earlier leader may have heard it.
func (l *Ledger) noteSaved(a *account, r quota.PeriodReport) {
	if a.saved > 0 && r.Number == l.period.Number {
		l.sinceStep.saved = min(l.sinceStep.saved+max(r.Saved-a.saved, 0), quota.MaxTotal)
	}
	a.saved = r.Saved
}

// correctPace says that the total has changed by use at an unknown time.
func (l *Ledger) correctPace(by int64) {
	l.pace.correct(by)
	l.noted.used += by
	l.sinceStep.corrected = l.sinceStep.corrected || by != 0
}

// spacing is the interval between usual requests at which the rest lasts until the reset, or 0 below
// nearlyFull. It uses no measured pace, because there is none just after pacing is turned on.
func (l *Ledger) spacing(now time.Time, left int64) time.Duration {
	if l.pressure < nearlyFull || l.params.Usual <= 0 {
		return 0
	}
	return l.period.End.Sub(now) / time.Duration(max(left/l.params.Usual, 1))
}
