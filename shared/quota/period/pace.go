package period

import (
	"slices"
	"time"
)

// pace remembers how much of a window was used at moments of the last hour or day.
type pace struct {
	points []point // oldest first; times grow
	past   int64   // used in periods that are over

	unpaced    bool      // some points are from before pacing was turned on
	pacedSince time.Time // the first point after that; zero = none yet
}

// point is what was used until then, all periods together.
type point struct {
	at   time.Time
	used int64
}

// pointsKept is how many points there are in the time that counts.
const pointsKept = 24

// counts is how much of the past says how fast a window is used: an hour, or a day if the
// window is longer than that. The day on which clocks are put back has 25 hours.
func counts(window time.Duration) time.Duration {
	if window <= 25*time.Hour {
		return time.Hour
	}
	return 24 * time.Hour
}

// note remembers what is used now, if the last point is old enough.
func (p *pace) note(now time.Time, used int64, over time.Duration) {
	for len(p.points) > 0 && p.points[len(p.points)-1].at.After(now) { // the time of day was corrected
		p.points = p.points[:len(p.points)-1]
	}
	p.dropUnpaced(now, used, over)
	if n := len(p.points); n > 0 && now.Sub(p.points[n-1].at) < over/pointsKept {
		return
	}
	p.points = append(p.points, point{now, p.past + used})
	for len(p.points) > 1 && !p.points[1].at.After(now.Add(-over)) {
		p.points = slices.Delete(p.points, 0, 1)
	}
}

// beginPacing keeps the points, so that there is a forecast until the new pace is measured.
func (p *pace) beginPacing() {
	p.unpaced = len(p.points) > 0
	p.pacedSince = time.Time{}
}

// dropUnpaced forgets the points from before pacing, as soon as perSecond can do without them.
func (p *pace) dropUnpaced(now time.Time, used int64, over time.Duration) {
	switch {
	case !p.unpaced:
	case p.pacedSince.IsZero() || now.Before(p.pacedSince):
		p.pacedSince = now
		p.points = append(p.points, point{now, p.past + used})
	case now.Sub(p.pacedSince) >= over/10:
		p.points = slices.DeleteFunc(p.points, func(x point) bool { return x.at.Before(p.pacedSince) })
		p.unpaced = false
	}
}

// correct says that so much more was used before all that is remembered.
func (p *pace) correct(by int64) {
	for i := range p.points {
		p.points[i].used += by
	}
}

// perSecond is how much was used in a second of the time that counts. Where less than a
// tenth of that is known, the rest of the tenth counts as idle: a first minute says little.
func (p *pace) perSecond(now time.Time, used int64, over time.Duration) float64 {
	if len(p.points) == 0 {
		return 0
	}
	begin, from, next := now.Add(-over), p.points[0], point{now, p.past + used}
	for _, x := range p.points[1:] {
		if x.at.After(begin) {
			next = x
			break
		}
		from = x
	}
	if from.at.Before(begin) { // between two points it was used evenly
		part := float64(begin.Sub(from.at)) / float64(next.at.Sub(from.at))
		from = point{begin, from.used + int64(part*float64(next.used-from.used))}
	}
	known := max(now.Sub(from.at), over/10)
	return max(float64(p.past+used-from.used), 0) / known.Seconds()
}

// hasEvidence reports whether a pace is more than a few requests or one burst, so that a forecast
// may rest on it.
func (l *Ledger) hasEvidence(now time.Time, perSecond float64, left int64) bool {
	const (
		leastRequests = 10
		leastPart     = 0.2
		// mostExtrapolation is how many times the recent use may remain.
		mostExtrapolation = 3
	)
	if len(l.pace.points) == 0 {
		return false
	}
	length := l.length(now)
	over := counts(length)
	observed := min(max(now.Sub(l.pace.points[0].at), over/10), over)
	if observed >= 24*time.Hour { // It includes the quiet hours.
		return true
	}
	used := l.params.Limit - left
	elapsed := 1 - float64(l.period.End.Sub(now))/float64(length)
	isAhead := float64(used) >= max(elapsed, leastPart)*float64(l.params.Limit)
	isImminent := float64(left) <= mostExtrapolation*perSecond*observed.Seconds()
	return used >= leastRequests*l.usual() && (isAhead || isImminent)
}

// forecast is when what is left will be spent at that pace; the zero time if that is not
// before the end.
func forecast(now time.Time, left int64, perSecond float64, end time.Time) time.Time {
	if left <= 0 {
		return now.Truncate(time.Second)
	}
	if seconds := float64(left) / perSecond; seconds < end.Sub(now).Seconds() { // infinite without use
		return now.Add(time.Duration(seconds * float64(time.Second))).Truncate(time.Second)
	}
	return time.Time{}
}
