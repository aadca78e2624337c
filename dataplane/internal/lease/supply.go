package lease

import "apiproxy.internal/dataplane/internal/limit"

// supply is what a node has of a limit without periods: tokens in a bucket or, of a sliding
// window, slots. Amounts are micro-tokens. Safe for simultaneous use.
type supply struct {
	bucket *limit.Bucket // counts the refusals of both
	slots  slots
	queue  queue
}

func (s *supply) sliding() bool { return s.slots.window.Load() > 0 }

// take is for a request that has not waited.
func (s *supply) take(now, cost int64) (Charge, limit.Decision) {
	if cost > 0 && s.queue.patient.Load() > 0 {
		return Charge{}, s.bucket.Refuse(now, cost)
	}
	return s.grant(now, cost)
}

func (s *supply) grant(now, cost int64) (Charge, limit.Decision) {
	c := Charge{queue: &s.queue, cost: cost / micro}
	var d limit.Decision
	if !s.sliding() {
		c.bucket, d = s.bucket, s.bucket.TakeAmount(now, cost)
	} else {
		c.slots, d = &s.slots, s.slots.take(now, cost)
		if !d.OK {
			s.bucket.Refuse(now, cost)
		}
	}
	if !d.OK {
		return Charge{}, d
	}
	return c, d
}

func (s *supply) level(now int64) int64 {
	if s.sliding() {
		return max(s.slots.level(now), 0)
	}
	return s.bucket.Level(now)
}

func (s *supply) due(now, cost int64) int64 { return s.estimate(now, cost, 0) }

// estimate is the time until the supply has paid for a request and those ahead of it.
func (s *supply) estimate(now, cost, ahead int64) int64 {
	switch {
	case !s.sliding():
		return s.bucket.Due(now, cost, ahead)
	case !s.slots.fits(now, cost):
		return limit.Never
	}
	return s.slots.due(now, cost+ahead)
}

// withdraw takes out what is free beyond keep.
func (s *supply) withdraw(now, keep int64) int64 {
	if s.sliding() {
		return s.slots.withdraw(now, keep)
	}
	return s.bucket.Withdraw(now, keep)
}

// counts are the micro-tokens taken and not refunded, and the requests refused, so far.
func (s *supply) counts(now int64) (taken int64, refused uint64) {
	taken, refused = s.bucket.Counts()
	_, _, used := s.slots.state(now)
	return taken + used, refused
}
