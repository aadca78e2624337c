package closure

import (
	"time"

	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/wire"
)

// trial schedules the one request that may pass a suspension (a Closure), to test whether the provider
// still refuses. The mutex of the Set guards it.
type trial struct {
	// at is when the next trial is due.
	at int64
	// count is the number of trials so far. The interval between them grows with it.
	count int
	// shared is true if a leader schedules the trials for all nodes.
	shared bool
	// mayTry is true if this node has the right to send one trial: the leader gave it, or a request left it unused.
	mayTry bool
	// claim is not nil while a request waits for the leader's decision, and is closed when that
	// arrives. Only one request waits at a time.
	claim chan struct{}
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

func (t *trial) postpone(now int64, retryAfter time.Duration) bool {
	at := now + int64(min(retryAfter, quota.MaxRetryAfter))
	if retryAfter <= 0 || at <= t.at {
		return false
	}
	changed := at-slack > t.at
	t.at, t.mayTry = at, false
	return changed
}

// Join lets a leader schedule the trials while hasLeader reports true. Call it before all other
// methods.
func (s *Set) Join(incarnation string, hasLeader func(now int64) bool) {
	s.incarnation, s.led = incarnation, hasLeader
}

// applyTrialSchedule applies the leader's schedule. Without one, the node schedules its own trials.
func (c *Closure) applyTrialSchedule(now int64, d wire.Closure, wasOpen bool) {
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
	// This node may have a later Retry-After that it has not reported yet (news). Then keep the later time.
	if !c.news || at > t.at {
		t.at = at
	}
	t.mayTry = d.Trier != "" && d.Trier == c.set.incarnation
	if d.Trier != "" {
		t.count++
	}
	t.wake()
}

// Admits reports whether a request may pass at now: the closure is open, or a trial is due.
func (c *Closure) Admits(now int64) bool {
	if c.Left(now) == 0 {
		return true
	}
	c.set.mu.Lock()
	defer c.set.mu.Unlock()
	return c.due(now)
}

// due reports whether a trial may begin. An operator's command, which has an author, is never tested.
func (c *Closure) due(now int64) bool {
	return c.author == "" && c.trial.claim == nil && (c.trial.mayTry || now >= c.trial.at)
}

// Claim makes a request the trial. If the leader has to decide, it returns a channel to wait
// for, and EndClaim must follow.
func (c *Closure) Claim(now int64) (ok bool, decided <-chan struct{}) {
	c.set.mu.Lock()
	defer c.set.mu.Unlock()
	switch t := &c.trial; {
	case !c.due(now):
		return c.Left(now) == 0, nil
	case t.mayTry:
		t.mayTry = false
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
	ok, c.trial.mayTry = c.trial.mayTry, false
	return ok || c.Left(now) == 0
}

// Unclaim hands the right to a trial, which a request has claimed but not used, to the next request.
func (c *Closure) Unclaim() {
	c.set.mu.Lock()
	defer c.set.mu.Unlock()
	c.trial.mayTry = true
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

// Reopen lifts a suspension by the provider on all nodes, after a request that was sent at the given
// time has succeeded. It does nothing if the provider has refused again since that time.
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

// RetryAfter is how long a caller should wait if the closure lasts for left. If that end is only a
// guess, the wait ends with the next trial.
func (c *Closure) RetryAfter(now, left int64) int64 {
	c.set.mu.Lock()
	defer c.set.mu.Unlock()
	if !c.guessed {
		return left
	}
	return min(left, max(c.trial.at-now, int64(time.Second)))
}
