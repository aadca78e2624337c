package period

import (
	"time"

	"apiproxy.internal/shared/quota"
)

// The profile divides a period (Today) and the one before it (Yesterday) into 24 parts, called hours. Pacing
// expects traffic in the hours that had it yesterday.

const (
	// longestProfiled is the longest period that is expected to resemble the one before it.
	longestProfiled = 8 * 24 * time.Hour
	// mostFromYesterday is the most quota that follows yesterday's hours. The rest is spread evenly,
	// because today may differ.
	mostFromYesterday = 0.5
)

// noteDemand adds what was spent or saved since the last call to the profile, which the next write stores.
func (l *Ledger) noteDemand(now time.Time, length time.Duration, used, saved int64) {
	var p quota.PeriodProfile
	if l.period.Profile != nil {
		p = *l.period.Profile
	}
	hour := length / time.Duration(len(p.Today))
	begin := l.period.End.Add(-length)
	if p.Number != l.period.Number {
		ended := p
		p = quota.PeriodProfile{Number: l.period.Number}
		if begin.Sub(ended.End).Abs() <= 2*hour { // The length of a day changes with daylight saving time.
			p.Yesterday = ended.Today
		}
	} else if !l.noted.at.IsZero() {
		demand := used - l.noted.used + saved
		if l.params.Limit-used < l.usual() { // Refused demand is unknown, so assume an even share.
			demand += int64(float64(l.params.Limit) * min(max(float64(now.Sub(l.noted.at))/float64(length), 0), 1))
		}
		for i := min(max(int(now.Sub(begin)/hour), 0), len(p.Today)-1); i < len(p.Today); i++ {
			p.Today[i] += demand
		}
	}
	p.End, l.noted = l.period.End, point{now, used}
	if l.period.Profile == nil || p != *l.period.Profile {
		changed := p
		l.period.Profile = &changed
	}
}

// trafficLeft is the fraction of the period's traffic that is still expected.
func trafficLeft(p *quota.PeriodProfile, timeLeft float64, limit int64) float64 {
	hours := len(p.Yesterday)
	total := float64(p.Yesterday[hours-1])
	if total <= 0 {
		return timeLeft
	}
	passed := (1 - timeLeft) * float64(hours)
	hour := min(int(passed), hours-1)
	var soFar float64
	if hour > 0 {
		soFar = float64(p.Yesterday[hour-1])
	}
	soFar += (float64(p.Yesterday[hour]) - soFar) * (passed - float64(hour))
	weight := min(total/float64(limit), mostFromYesterday)
	return (1-weight)*timeLeft + weight*min(max(1-soFar/total, 0), 1)
}
