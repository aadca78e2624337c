package node

import (
	"maps"
	"time"

	"apiproxy.internal/dataplane/internal/datadir"
	"apiproxy.internal/shared/wire"
)

// resume takes up the breaker holds and unspent units of the previous process.
func (c *cluster) resume() {
	saved := c.node.dir.Resume()
	c.holds = saved.Holds
	c.member.Breakers.Resume(c.node.clock(), time.Now(), saved.Holds)
	if len(saved.Units) == 0 {
		return
	}
	// The units leave the file first, or a crash would let the next process spend them again.
	if err := c.node.dir.SaveResume(datadir.Resume{Holds: saved.Holds}); err != nil {
		return
	}
	c.member.Periods.Resume(c.node.clock(), max(int64(time.Since(saved.Stopped)), 0), saved.Units)
}

// saveHolds runs in the member's loop, so that a hold is on disk before it is confirmed.
func (c *cluster) saveHolds() {
	holds := c.member.Breakers.Holds()
	if maps.Equal(holds, c.holds) {
		return
	}
	if err := c.node.dir.SaveResume(datadir.Resume{Holds: holds}); err == nil {
		c.holds = holds
	}
}

// saveUnits follows the member's Leave.
func (c *cluster) saveUnits() {
	c.saveHolds()
	if units := c.member.Periods.Unspent(c.node.clock()); len(units) > 0 {
		_ = c.node.dir.SaveResume(datadir.Resume{Holds: c.holds, Units: units, Stopped: time.Now().UTC()})
	}
}

// running is what a controller can recover from this node; nil without a published revision.
func (n *Node) running() *wire.Running {
	if e := n.inForce().entry; e != nil {
		return &wire.Running{Config: *e, Holds: n.cluster.member.Breakers.Holds()}
	}
	return nil
}
