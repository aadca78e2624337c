package lease

import "apiproxy.internal/shared/quota"

// When a node has not run for a while, as when its machine has slept, the leader seems silent although
// it is probably available. Requests then wait for the leader instead of being refused.

const (
	// minPause is longer than any interval between two reports of a running node.
	minPause = 5 * quota.Second
	// renewalWait is how long requests wait for a new share after a pause.
	renewalWait = 2 * quota.Second
)

// pauses detects that the node has not run.
type pauses struct {
	// ranAt is when the node last ran. It is 0 at first.
	ranAt int64
}

// justEnded records that the node runs, and reports whether that follows a pause.
func (p *pauses) justEnded(now int64) bool {
	paused := p.ranAt != 0 && now-p.ranAt > minPause
	p.ranAt = max(p.ranAt, now)
	return paused
}

func (l *Lease) noticePause(now int64) {
	if l.pauses.justEnded(now) {
		l.renewalDue = now + renewalWait
	}
}

func (p *Period) noticePause(now int64) {
	if p.pauses.justEnded(now) && !p.alone && !p.outdated.Load() {
		p.expected = now
	}
}
