package chain

import "apiproxy.internal/shared/wire"

// Each node sees only a part of the traffic, but one poll serves all of them. So the nodes report
// their demand to each other, and all count the whole. Without those reports each counts its own part.

const (
	// savedPerPoll is the unit of wire.ChainNews.Saved.
	savedPerPoll = 1000
	// minReported is the least saving, in polls, that is worth a message.
	minReported = 0.1
)

// demand is the state of those reports.
type demand struct {
	gainReportedAt int64   // by any node
	unreported     float64 // savings, in polls
	unreportedHits uint64  // a bit for each place in savings.hitAt
}

// reportGain is mostly silent while polls are well funded, so that messages do not grow with the traffic.
func (c *Chain) reportGain(now, warmUp int64) {
	if now-c.gainReportedAt >= c.interval()/2 || c.demandUntil-now < 2*c.interval() {
		c.gainReportedAt = now
		c.set.publishIfRoom(wire.ChainNews{Chain: c.id, Gain: true, WarmUp: warmUp})
	}
}

// reportSaved is silent while the reserve is full.
func (c *Chain) reportSaved(saved float64, hits uint64) {
	if c.debt <= -maxReserve {
		return
	}
	c.unreported += saved
	c.unreportedHits |= hits
	if c.unreported >= minReported {
		c.set.publishIfRoom(wire.ChainNews{Chain: c.id, Saved: int64(c.unreported * savedPerPoll), Hits: c.unreportedHits})
		c.unreported = 0
		c.unreportedHits = 0
	}
}

// receiveGain audits too, because the node that polls may have no requests. The request's own
// savings are reported later, so it allows for one more poll.
func (c *Chain) receiveGain(now int64, n wire.ChainNews) {
	c.gainReportedAt = now
	c.addDemand(now, min(max(n.WarmUp, 0), burstTTLs*c.settings.LatestTTL))
	c.audit(now, maxDebt+1)
}

func (c *Chain) receiveSaved(now int64, n wire.ChainNews) {
	if now >= c.steadyUntil {
		return
	}
	for i := range c.hitAt {
		if n.Hits&(1<<i) != 0 {
			c.hitAt[i] = now
		}
	}
	c.repay(float64(n.Saved) / savedPerPoll)
}
