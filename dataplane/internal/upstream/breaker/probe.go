package breaker

import (
	"cmp"
	"time"
)

const (
	// firstInterval is the time between the first probes.
	firstInterval = int64(100 * time.Millisecond)
	// timeoutInterval is the longest time between probes that time out.
	timeoutInterval = int64(10 * time.Second)
	// briefFor is how long a failure is expected to end at any moment.
	briefFor = int64(10 * time.Second)
)

// streak is a run of failures without a success.
type streak struct {
	failures int
	since    int64 // It is the time of the first failure.
	failedAt int64 // It is the time of the last failure.
}

func (s *streak) add(now int64) {
	if s.failures == 0 {
		s.since = now
	}
	s.failures++
	s.failedAt = now
}

func (s *streak) duration() int64 { return s.failedAt - s.since }

func (s *streak) isBrief(now int64) bool { return now-s.since < briefFor }

// probePace bounds the time between probes.
type probePace struct{ least, most int64 }

func newProbePace(c Config) probePace {
	most := int64(min(cmp.Or(c.FirstProbe, c.Timeout), c.Timeout))
	if c.FirstProbe == 0 {
		return probePace{least: most, most: most}
	}
	return probePace{least: firstInterval, most: most}
}

// interval grows with a failure's duration, so that a brief one ends promptly and a long one is cheap.
func (p probePace) interval(duration int64) int64 { return min(max(duration/4, p.least), p.most) }

// probe schedules the requests that test whether a streak has ended. The first is due at once.
type probe struct {
	streak
	turn
	sentAt int64 // It is 0 before the first probe.
	dueAt  int64
}

func (p *probe) wait(now int64) time.Duration { return time.Duration(max(p.dueAt-now, 0)) }

func (p *probe) take(now int64, pace probePace) {
	p.sentAt = now
	p.turn = turn{yieldsUntil: now + maxYieldedIntervals*pace.most}
	p.dueAt = now + pace.interval(p.duration())
}

// maySucceedSoon reports whether the failure is new, or a recent probe of any node is still in flight.
func (p *probe) maySucceedSoon(now int64, pace probePace) bool {
	inFlight := p.sentAt > p.failedAt && now-p.sentAt < pace.most
	inFlightAtPeer := p.peerSentAt != 0 && now-p.peerSentAt < pace.most
	return inFlight || inFlightAtPeer || p.isBrief(now)
}

// sharedProbe is the one probe of all requests that have timed out, while nothing succeeds.
type sharedProbe struct {
	probe
	firstSubject uint32
}

// takeFor leaves later probes due if the first subject sends them. That subject may come first in
// every burst, and be broken itself.
func (p *sharedProbe) takeFor(now int64, pace probePace, subject uint32) {
	if p.sentAt == 0 {
		p.firstSubject = subject
	} else if subject == p.firstSubject {
		return
	}
	pace.most = max(pace.most, timeoutInterval)
	p.take(now, pace)
}
