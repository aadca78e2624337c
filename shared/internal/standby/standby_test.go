package standby

import (
	"fmt"
	"testing"
	"time"

	"pgregory.net/rapid"

	"apiproxy.internal/shared/internal/reservation"
	"apiproxy.internal/shared/quota"
)

const limit = 1000

// node holds the promise of the newest response that it has received.
type node struct {
	name      string
	leader    int
	report    quota.PromiseReport
	inTransit []response
}

type response struct {
	leader int
	*quota.PromiseAnswer
}

func (*node) IsHeard() bool { return true }

func (*node) Spent() int64 { return 0 }

func (n *node) receive(r response) {
	if r.leader > n.leader {
		n.leader = r.leader
		n.report.Stamp = 0
	}
	if r.leader < n.leader || r.Stamp <= n.report.Stamp {
		return
	}
	n.report.Stamp = r.Stamp
	if r.Terms != nil {
		n.report.Promise = r.Terms.Promise
	}
}

type leader struct {
	Shares
	number int
	units  reservation.Units
	shares map[*node]*Share
	// write is the newest one, which replaces the record at seq.
	write quota.PeriodRecord
	seq   uint64
}

// cluster has leaders that all believe that they lead.
type cluster struct {
	now     time.Time
	nodes   map[string]*node
	leaders []*leader
	record  quota.PeriodRecord
	seq     uint64
}

func (c *cluster) lead() {
	l := &leader{number: len(c.leaders), shares: map[*node]*Share{}}
	l.units = reservation.New(fmt.Sprint("leader ", l.number), c.record, c.seq)
	l.Shares = New(c.record, func(name string) Process { return c.nodes[name] })
	c.leaders = append(c.leaders, l)
}

func (c *cluster) window(l *leader, wanted int64) *Window {
	return &Window{
		Limit: limit, Most: limit, Usual: 1, Hold: time.Hour, Valid: time.Hour, End: c.now.Add(time.Hour), Length: time.Hour,
		Rest: limit - l.units.Total(), KeptBack: wanted, Writing: l.units.IsWriting(),
	}
}

// exchange sends a report, and leaves the response in transit.
func (c *cluster) exchange(l *leader, n *node, wanted int64) {
	report := Report{PromiseReport: n.report, Node: n.name, Process: n, Share: l.shares[n], Follows: n.leader == l.number}
	l.shares[n], _ = l.Receive(c.now, report, true)
	draft := l.Draft(c.now, c.window(l, wanted), l.shares[n], false)
	n.inTransit = append(n.inTransit, response{l.number, l.Send(c.now, l.shares[n], draft)})
}

// write begins or continues a write, which may not arrive and may not end yet.
func (c *cluster) write(l *leader, wanted int64, arrives, ends bool) {
	if !l.units.IsWriting() {
		l.Review(c.now)
		plan := l.Plan(c.now, c.window(l, wanted), wanted)
		l.seq = l.units.BeginWrite(c.now, reservation.Change{Reserve: plan.Amount}, &l.write)
		l.write.Promises = l.BeginWrite(plan)
	}
	if arrives && l.seq == c.seq {
		c.record = l.write
		c.seq++
	}
	if !ends {
		return
	}
	outcome := l.units.EndWrite(c.record, c.seq)
	l.EndWrite(c.record, 0, outcome, false)
	if outcome == reservation.Succeeded {
		l.units.Confirm(c.record)
	} else {
		l.units.Merge(c.record, outcome)
	}
}

func (c *cluster) check(t *rapid.T) (held int64) {
	withheld := map[string]quota.Promise{}
	if c.record.Promises != nil {
		for _, e := range *c.record.Promises {
			withheld[e.Node] = e.Promise
		}
	}
	for _, n := range c.nodes {
		if p := withheld[n.name]; n.report.Promise.Ceiling > p.Ceiling || n.report.Promise.Next > p.Next {
			t.Fatalf("%s holds %+v, and the record withholds %+v", n.name, n.report.Promise, p)
		}
		held += n.report.Promise.Ceiling
	}
	if c.record.Reserved+held > limit {
		t.Fatalf("%d of %d are reserved, and nodes hold %d more", c.record.Reserved, limit, held)
	}
	return held
}

func TestTheRecordWithholdsWhatNodesHold(t *testing.T) {
	var mostHeld int64
	rapid.Check(t, func(t *rapid.T) {
		c := &cluster{now: time.Unix(1_800_000_000, 0), nodes: map[string]*node{"a": {name: "a"}, "b": {name: "b"}}}
		c.lead()
		for range 150 {
			c.now = c.now.Add(rapid.SampledFrom([]time.Duration{1, 1, 1, planEvery, Silence}).Draw(t, "pause"))
			l := c.leaders[len(c.leaders)-1-rapid.IntRange(0, min(len(c.leaders)-1, 1)).Draw(t, "leader")]
			n := c.nodes[rapid.SampledFrom([]string{"a", "b"}).Draw(t, "node")]
			wanted := rapid.SampledFrom([]int64{0, 0, 10, limit / 3}).Draw(t, "wanted")
			switch step := rapid.IntRange(0, 12).Draw(t, "step"); {
			case step < 5:
				c.exchange(l, n, wanted)
				n.receive(n.inTransit[len(n.inTransit)-1])
			case step < 8:
				c.write(l, wanted, true, true)
			case step < 10:
				c.write(l, wanted, rapid.Bool().Draw(t, "arrives"), rapid.Bool().Draw(t, "ends"))
			case step == 10:
				c.exchange(l, n, wanted)
			case step == 11 && len(n.inTransit) > 0:
				n.receive(rapid.SampledFrom(n.inTransit).Draw(t, "response"))
			case step == 12 && len(c.leaders) < 3:
				c.lead()
			}
			mostHeld = max(mostHeld, c.check(t))
		}
	})
	if mostHeld < limit/2 {
		t.Errorf("the nodes never held more than %d, so the runs say little", mostHeld)
	}
}

// promisedCluster has a node that has confirmed a promise of its only leader.
func promisedCluster() (*cluster, *leader, *node) {
	n := &node{name: "a"}
	c := &cluster{now: time.Unix(1_800_000_000, 0), nodes: map[string]*node{"a": n}}
	c.lead()
	for range 4 {
		c.exchange(c.leaders[0], n, 0)
		n.receive(n.inTransit[len(n.inTransit)-1])
		c.write(c.leaders[0], 0, true, true)
	}
	return c, c.leaders[0], n
}

func TestARivalsRecordEndsTheFence(t *testing.T) {
	c, l, n := promisedCluster()
	share := l.shares[n]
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
	entries := []quota.PromiseEntry{{Node: "a", Promise: quota.Promise{Ceiling: 50, Next: 20, Hold: 1}, Drawn: 30, Released: 5}}
	s := New(quota.PeriodRecord{Promises: &entries}, func(string) Process { return nil })
	s.MarkAbsent(func(string) (gone, dead bool) { return true, false }, false)
	s.BeginPeriod()
	want := Totals{Withheld: 20, WithheldNext: 20, Silent: 20, SilentNext: 20, Absent: 20}
	if s.Totals() != want || s.Uncounted() != 0 {
		t.Errorf("%+v, and %d uncounted", s.Totals(), s.Uncounted())
	}
}
