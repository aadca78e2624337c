package chain

// PollMethod is what polls call.
const PollMethod = "eth_getBlockByNumber"

const (
	// maxDebt is how many polls may go unpaid. Some pass before the first result outlives latest_ttl.
	maxDebt = 6
	// maxReserve is how many polls earlier savings may pay for.
	maxReserve = 12
)

// savings compares what polls cost with what they have really saved.
type savings struct {
	debt      float64 // in polls
	chargedAt int64
	losses    int // how often in a row polls were stopped for their debt
	lostAt    int64
	hitAt     [64]int64 // when a hit was last counted, by Hit.Call
}

// Hit is a stored result that was served in place of a call.
type Hit struct {
	Stamp  Stamp
	Stored int64
	Call   uint32  // a hash of method and parameters
	Worth  float64 // the call's price, divided by that of a poll
}

// NeedsPolls reports whether a result of that age is served only because of steady polls.
func (s Stamp) NeedsPolls(age, latestTTL int64) bool {
	return s.Kind == Negative || (age >= latestTTL && (s.DependsOnHead() || s.Kind == Recent))
}

// chargePoll books a confirmed poll that this node has wanted, whichever node sent it. The debt of polls
// that ended long ago is dropped.
func (c *Chain) chargePoll(now int64) {
	if now >= c.steadyUntil {
		return
	}
	if now-c.chargedAt > burstMemory {
		c.debt = 0
	}
	c.debt++
	c.chargedAt = now
}

// Credit books a hit that needs polls.
func (c *Chain) Credit(now int64, h Hit) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if now >= c.steadyUntil {
		return
	}
	saved := h.Worth
	var hits uint64
	if h.Stamp.Kind != Negative { // Without polls, the hits of one latest_ttl would share a request.
		place := h.Call % uint32(len(c.hitAt))
		hits = 1 << place
		last := &c.hitAt[place]
		since := max(now-max(*last, h.Stored), 0)
		saved *= min(float64(since)/float64(c.settings.LatestTTL), 1)
		*last = now
	}
	c.reportSaved(saved, hits)
	c.repay(saved)
}

func (c *Chain) repay(saved float64) {
	c.debt -= saved
	if c.debt <= -maxReserve {
		c.debt = -maxReserve
		c.losses = 0
	}
}

// Audit follows the hits of a request. It stops polls that cost more than they save.
func (c *Chain) Audit(now int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.audit(now, maxDebt)
}

func (c *Chain) audit(now int64, allowedDebt float64) {
	if now >= c.steadyUntil || c.debt <= allowedDebt {
		return
	}
	c.steadyUntil = now
	c.demandUntil = now
	c.debt = 0
	c.losses++
	c.lostAt = now
}

// discount halves an estimated gain for each recent loss. The same demand then starts no more polls,
// but a higher one does.
func (s *savings) discount(now, gain int64) int64 {
	if now-s.lostAt > burstMemory {
		s.losses = 0
	}
	return gain >> s.losses
}
