package closure

import (
	"time"

	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/wire"
)

// trial is when one request may pass a closure to see whether the provider still means it.
type trial struct {
	at     int64
	count  int
	shared bool          // a leader schedules the trials of all nodes
	permit bool          // this node may send one
	claim  chan struct{} // closed when the leader has decided on a request that waits; nil = none does
}

func (t *trial) reset(at int64) {
	t.wake()
	*t = trial{at: at}
}

func (t *trial) wake() {
	if t.claim != nil {
		close(t.claim)
		t.claim = nil
	}
}

func (t *trial) postpone(now int64, stated time.Duration) bool {
	at := now + int64(min(stated, quota.MaxRetryAfter))
	if stated <= 0 || at <= t.at {
		return false
	}
	news := at-slack > t.at
	t.at, t.permit = at, false
	return news
}

// Join lets a leader schedule the trials while led says that one is heard. It comes before all
// other calls.
func (s *Set) Join(incarnation string, led func(now int64) bool) {
	s.incarnation, s.led = incarnation, led
}

// hearTrial takes in the leader's schedule. One of an older release has none.
func (c *Closure) hearTrial(now int64, d wire.Closure, wasOpen bool) {
	t := &c.trial
	if wasOpen {
		c.closedAt.Store(now)
		t.reset(now + int64(quota.FirstTrial))
	}
	t.shared = d.TrialMS > 0
	if !t.shared {
		return
	}
	at := now + min(d.TrialMS, quota.MaxRetryAfter.Milliseconds())*int64(time.Millisecond)
	if !c.news || at > t.at { // else the leader does not know the latest Retry-After
		t.at = at
	}
	t.permit = d.Trier != "" && d.Trier == c.set.incarnation
	if d.Trier != "" {
		t.count++
	}
	t.wake()
}

// Admits reports whether a request may pass at now: it is open, or a trial is due.
func (c *Closure) Admits(now int64) bool {
	if c.Left(now) == 0 {
		return true
	}
	c.set.mu.Lock()
	defer c.set.mu.Unlock()
	return c.due(now)
}

func (c *Closure) due(now int64) bool {
	return c.author == "" && c.trial.claim == nil && (c.trial.permit || now >= c.trial.at)
}

// Claim makes a request the trial. If the leader has to decide, it returns a channel to wait
// for, and EndClaim must follow.
func (c *Closure) Claim(now int64) (ok bool, decided <-chan struct{}) {
	c.set.mu.Lock()
	defer c.set.mu.Unlock()
	switch t := &c.trial; {
	case !c.due(now):
		return c.Left(now) == 0, nil
	case t.permit:
		t.permit = false
	case t.shared && c.set.led(now):
		t.claim = make(chan struct{})
		c.set.notify()
		return false, t.claim
	default:
		t.count++
		t.at = now + int64(quota.TrialInterval(t.count))
	}
	return true, nil
}

// EndClaim reports whether the request that has waited may pass.
func (c *Closure) EndClaim(now int64) (ok bool) {
	c.set.mu.Lock()
	defer c.set.mu.Unlock()
	c.trial.wake()
	ok, c.trial.permit = c.trial.permit, false
	return ok || c.Left(now) == 0
}

// Unclaim leaves a trial that was not sent to the next request.
func (c *Closure) Unclaim() {
	c.set.mu.Lock()
	defer c.set.mu.Unlock()
	c.trial.permit = true
}

// SpentAt is when the provider last said that the window is spent; Forever if it is closed for
// another reason.
func (c *Closure) SpentAt() int64 {
	c.set.mu.Lock()
	defer c.set.mu.Unlock()
	if c.reason != "spent" {
		return Forever
	}
	return c.closedAt.Load()
}

// Reopen opens, on all nodes, what a provider has closed, unless it has said so again since the
// request that shows otherwise was sent.
func (c *Closure) Reopen(sent int64) {
	c.set.mu.Lock()
	defer c.set.mu.Unlock()
	if c.author == "" && c.Left(sent) > 0 && c.closedAt.Load() < sent {
		c.until.Store(0)
		c.news, c.reported = true, 0
		c.trial.reset(Forever)
		c.set.notify()
	}
}
