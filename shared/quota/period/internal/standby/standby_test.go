package standby

import (
	"slices"
	"testing"
	"time"

	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/quota/period/internal/reservation"
)

func TestTheRecordWithholdsWhatNodesHold(t *testing.T) {
	var drawn int64
	for seed := range uint64(1200) {
		c := newCluster(t, seed)
		for range 300 {
			c.step()
			c.check()
		}
		drawn += c.nodes[0].report.Drawn
	}
	if drawn < 10*limit {
		t.Errorf("a node has drawn only %d in all, so the runs say little", drawn)
	}
}

// check requires that the record withholds or counts all that each node may spend.
func (c *cluster) check() {
	current, next := c.granted, int64(0)
	for _, n := range c.nodes {
		p, e := c.usable(n), entryOf(c.record, n)
		most := max(p.Ceiling, n.report.Drawn)
		needsEntry := !c.abandons || p.Ceiling > n.report.Drawn
		if !n.unrecorded && ((needsEntry && most > max(e.Ceiling, e.Drawn)) || p.Next > e.Next) {
			c.t.Fatalf("seed %d: %s holds %+v and has drawn %d, and the record has %+v", c.seed, n.name, p, n.report.Drawn, e)
		}
		current += most
		next += p.Next
	}
	if !c.restores && max(current, next) > limit {
		c.t.Fatalf("seed %d: of %d, %d can be spent in this period and %d in the next", c.seed, limit, current, next)
	}
	for _, l := range c.leaders {
		c.checkWithheld(l)
	}
}

// checkWithheld requires that a leader keeps from requests the promises that it knows of, even if
// the store has lost them, and those of its write in progress.
func (c *cluster) checkWithheld(l *leader) {
	var needed int64
	for _, n := range c.nodes {
		var ceiling int64
		if l.seq == c.seq && (!n.unrecorded || slices.Contains(l.informed, n)) {
			ceiling = c.usable(n).Ceiling
		}
		if l.units.IsWriting() {
			ceiling = max(ceiling, entryOf(l.writes[len(l.writes)-1].record, n).Ceiling)
		}
		needed += max(ceiling-n.report.Drawn, 0)
	}
	if l.Totals().Withheld < needed {
		c.t.Fatalf("seed %d: nodes may draw %d, and the leader withholds %d", c.seed, needed, l.Totals().Withheld)
	}
}

// checkLowering requires that a write keeps the entry of a node that may follow another leader,
// as long as no promise can have expired.
func (c *cluster) checkLowering(l *leader, next quota.PeriodRecord) {
	if !c.overlaps || l.seq != c.seq || c.now.Sub(l.rivalAt) > Lead {
		return
	}
	for _, n := range c.nodes {
		before, after := entryOf(c.record, n), entryOf(next, n)
		if l.followers[n] == nil && before.Ceiling > max(after.Ceiling, n.report.Drawn) {
			c.t.Fatalf("seed %d: %s has confirmed nothing, and its entry falls from %+v to %+v", c.seed, n.name, before, after)
		}
	}
}

// checkSilence requires that only a new stamp of the leader's own counts as a confirmation. A node
// without one may be spending its share, so the leader must not count on recalling it.
func (c *cluster) checkSilence(l *leader) {
	for _, n := range c.nodes {
		p := l.peers[n.name]
		if p == nil || p.process != n.process {
			continue
		}
		mayDraw := c.usable(n).Ceiling - n.report.Drawn
		if c.now.Sub(p.confirmedAt) > Silence && l.seq == c.seq && !n.unrecorded && min(l.Totals().Silent, p.share.Unrecallable()) < mayDraw {
			c.t.Fatalf("seed %d: %s is silent and may draw %d, and the leader has %+v", c.seed, n.name, mayDraw, l.Totals())
		}
		if p.share.ConfirmedStamp() != p.confirmed {
			c.t.Fatalf("seed %d: %s has confirmed the stamp %d, not %d", c.seed, n.name, p.confirmed, p.share.ConfirmedStamp())
		}
	}
}

// promisedCluster has a node that has confirmed a promise of its only leader.
func promisedCluster(t *testing.T) (*cluster, *leader, *node) {
	c := newCluster(t, 0)
	l, n := c.leaders[0], c.nodes[0]
	for range 4 {
		c.now = c.now.Add(time.Millisecond)
		c.exchange(l, n, c.report(l, n), 0)
		c.receive(n, n.inTransit[len(n.inTransit)-1])
		c.write(l, 0, true, true)
	}
	return c, l, n
}

func TestARivalsRecordEndsTheFence(t *testing.T) {
	c, l, n := promisedCluster(t)
	share := l.peers[n.name].share
	c.now = c.now.Add(2 * time.Hour)
	l.EndWrite(c.record, 0, reservation.Overtaken, false)
	if l.Draft(c.now, c.window(l, 0), share, false).response.Terms != nil {
		t.Error("a promise is sent before the next write")
	}
	if share.followsThisLedger() {
		t.Error("a confirmation from before that record still counts")
	}
	l.Review(c.now)
	if l.Expired(c.now, share) {
		t.Error("the promise has expired, although the rival may just have renewed it")
	}
}

func TestALaterPeriodHasNoStandbyUse(t *testing.T) {
	entries := []quota.PromiseEntry{{Node: "a", Ceiling: 50, Next: 20, Hold: 1, Drawn: 30, Released: 5}}
	s := New(quota.PeriodRecord{Promises: &entries}, func(string) Process { return nil })
	s.MarkAbsent(func(string) (gone, dead bool) { return true, false }, false)
	s.BeginPeriod()
	want := Totals{Withheld: 20, WithheldNext: 20, Silent: 20, SilentNext: 20, Absent: 20}
	if s.Totals() != want || s.Uncounted() != 0 {
		t.Errorf("%+v, and %d uncounted", s.Totals(), s.Uncounted())
	}
}
