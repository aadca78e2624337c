package standby

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/quota/period/internal/reservation"
)

// This file has a model of nodes, leaders and their store. It knows what each node may really spend.

const (
	limit = 1000
	hold  = 20 * time.Second
)

type process struct{ number int }

func (*process) IsHeard() bool { return true }

func (*process) Spent() int64 { return 0 }

// node holds the promise of the newest response that it has received.
type node struct {
	name      string
	process   *process
	leader    int
	report    quota.PromiseReport
	inTransit []response
	// The promise can be used from beginsAt to until. onDisk says that the next process would have it too.
	beginsAt, until time.Time
	onDisk          bool
	// unrecorded is true from a restore until a leader that knows the node's promise has written.
	unrecorded bool
}

type response struct {
	leader int
	sent   time.Time
	*quota.PromiseAnswer
}

// peer is what a leader has exchanged with the newest process of a node that it knows.
type peer struct {
	process *process
	share   *Share
	// confirmed is the newest of the leader's own stamps that has come back, and confirmedAt when.
	confirmed   int64
	confirmedAt time.Time
	// delayed is a report that has not arrived yet.
	delayed *Report
	// fenced says that a write has succeeded that began when the process followed the leader.
	fenced bool
}

type leader struct {
	Shares
	number int
	began  time.Time
	units  reservation.Units
	peers  map[string]*peer
	// informed has the nodes whose promises the leader has seen, in a report or in a complete record.
	informed []*node
	writes   []write
	// seq is that of the record which the store last returned.
	seq uint64
	// rivalAt is when it last saw another writer's record. followers have confirmed a later response.
	rivalAt   time.Time
	followers map[*node]*peer
	// unreachable is a node that exchanges nothing with this leader, or nil.
	unreachable *node
}

// write replaces the record at seq, and reserves an amount for requests.
type write struct {
	record    quota.PeriodRecord
	seq       uint64
	amount    int64
	informed  []*node
	followers map[*node]*peer
}

// cluster has leaders that all believe that they lead.
type cluster struct {
	*rand.Rand
	t       *testing.T
	seed    uint64
	now     time.Time
	nodes   []*node
	leaders []*leader
	terms   int
	record  quota.PeriodRecord
	seq     uint64
	backups []quota.PeriodRecord
	// granted is what all writes have reserved for requests.
	granted int64
	// overlaps says that a deposed leader goes on for Lead, and restores that the store may go back.
	overlaps, restores bool
	// abandons says that leaders may stop expecting a node. The record then forgets its counted units.
	abandons bool
}

func newCluster(t *testing.T, seed uint64) *cluster {
	c := &cluster{
		Rand: rand.New(rand.NewPCG(seed, 1)), t: t, seed: seed, now: time.Unix(1_800_000_000, 0),
		backups: []quota.PeriodRecord{{}}, overlaps: seed%3 != 0, restores: seed%4 == 0, abandons: seed%5 == 0,
	}
	for _, name := range []string{"a", "b"} {
		c.nodes = append(c.nodes, &node{name: name, process: &process{}})
	}
	c.lead(false)
	return c
}

func (c *cluster) oneIn(n int) bool { return c.IntN(n) == 0 }

// lead starts a leader. overlaps says that the previous one goes on.
func (c *cluster) lead(overlaps bool) {
	c.terms++
	l := &leader{number: c.terms, began: c.now, rivalAt: c.now, seq: c.seq, peers: map[string]*peer{}, followers: map[*node]*peer{}}
	if overlaps && c.oneIn(2) {
		l.unreachable = c.nodes[0]
	}
	l.units = reservation.New(fmt.Sprint("leader ", l.number), c.record, c.seq)
	l.Shares = New(c.record, func(name string) Process {
		if p := l.peers[name]; p != nil {
			return p.process
		}
		return nil
	})
	if overlaps {
		c.leaders = []*leader{l, c.leaders[0]}
	} else {
		c.leaders = []*leader{l}
	}
}

func (c *cluster) window(l *leader, wanted int64) *Window {
	return &Window{
		Limit: limit, Most: limit, Usual: 1, Hold: hold, Valid: hold, End: c.now.Add(hold), Length: time.Hour,
		Rest: limit - l.units.Total() - l.Uncounted(), KeptBack: wanted, Writing: l.units.IsWriting(),
	}
}

// usable is the part of a node's promise that has not expired.
func (c *cluster) usable(n *node) quota.Promise {
	if c.now.Before(n.until) {
		return n.report.Promise
	}
	return quota.Promise{}
}

func (c *cluster) hasBegun(n *node) bool {
	return n.report.Promise.Hold > 0 && !c.now.Before(n.beginsAt)
}

// report confirms no stamp while the node or its next process may use the promise.
func (c *cluster) report(l *leader, n *node) Report {
	r := Report{PromiseReport: n.report, Node: n.name, Process: n.process, Follows: n.leader == l.number}
	if c.hasBegun(n) || n.onDisk {
		r.Stamp = 0
	}
	if r.Stamp == 0 {
		r.Promise = c.usable(n)
	}
	return r
}

// exchange delivers a report, and leaves the response in transit.
func (c *cluster) exchange(l *leader, n *node, r Report, wanted int64) *peer {
	p := l.peers[n.name]
	if p == nil || p.process != n.process {
		p = &peer{process: n.process, confirmedAt: c.now}
		l.peers[n.name] = p
	}
	p.delayed = nil
	if r.Follows && r.Stamp > p.confirmed && r.Stamp <= c.now.UnixNano() {
		p.confirmed, p.confirmedAt = r.Stamp, c.now
		if r.Stamp > l.rivalAt.UnixNano() {
			l.followers[n] = p
		}
	}
	if !slices.Contains(l.informed, n) {
		l.informed = append(l.informed, n)
	}
	r.Share = p.share
	p.share, _ = l.Receive(c.now, r, true)
	draft := l.Draft(c.now, c.window(l, wanted), p.share, false)
	if draft.response.Terms != nil && !p.fenced {
		c.t.Fatalf("seed %d: %s gets a promise that an earlier leader can still lower", c.seed, n.name)
	}
	n.inTransit = append(n.inTransit, response{l.number, c.now, l.Send(c.now, p.share, draft)})
	return p
}

func (c *cluster) receive(n *node, r response) {
	if r.leader > n.leader {
		n.leader = r.leader
		n.report.Stamp = 0
	}
	if r.leader < n.leader || r.Stamp <= n.report.Stamp {
		return
	}
	n.report.Stamp = r.Stamp
	n.report.Counted = max(n.report.Counted, r.Counted)
	n.beginsAt = c.now.Add(time.Duration(quota.StandbyAfter))
	n.onDisk = n.onDisk && c.oneIn(3)
	n.report.Promise = c.usable(n)
	if r.Terms != nil {
		n.report.Promise = r.Terms.Promise
		n.until = r.sent.Add(time.Duration(r.Terms.Hold))
	}
}

// restart ends a node's process, and tells a leader by a last report or by a proof of death.
func (c *cluster) restart(l *leader, n *node) {
	if r := c.report(l, n); c.oneIn(2) {
		l.Left(c.exchange(l, n, r, 0).share, r.Stamp)
	} else if p := l.peers[n.name]; p != nil && p.process == n.process {
		l.Died(c.now, p.share)
	}
	n.process = &process{n.process.number + 1}
	n.inTransit = nil
	n.report.Stamp = 0
	n.beginsAt = c.now
	if !n.onDisk {
		n.report.Promise = quota.Promise{}
	}
}

func (c *cluster) arrive(w write) {
	if w.seq != c.seq {
		return
	}
	c.record = w.record
	c.seq++
	c.backups = append(c.backups, w.record)
	c.granted += w.amount
	for _, n := range w.informed {
		n.unrecorded = false
	}
}

// write begins or continues a write, which may not arrive and may not end yet.
func (c *cluster) write(l *leader, wanted int64, arrives, ends bool) {
	if !l.units.IsWriting() {
		l.Review(c.now)
		c.checkSilence(l)
		plan := l.Plan(c.now, c.window(l, wanted), wanted)
		w := write{amount: plan.Amount, informed: l.informed, followers: maps.Clone(l.followers)}
		w.seq = l.units.BeginWrite(c.now, reservation.Change{Reserve: plan.Amount, Drawn: l.Uncounted()}, &w.record)
		w.record.Promises = l.BeginWrite(plan)
		l.writes = append(l.writes, w)
		c.checkLowering(l, w.record)
	}
	if arrives {
		c.arrive(l.writes[len(l.writes)-1])
	}
	if !ends {
		return
	}
	l.seq = c.seq
	outcome := l.units.EndWrite(c.record, c.seq)
	l.EndWrite(c.record, 0, outcome, l.units.IsRolledBack(c.record, 0))
	switch outcome {
	case reservation.Succeeded:
		l.units.Confirm(c.record)
		for _, p := range l.writes[len(l.writes)-1].followers {
			p.fenced = true
		}
	case reservation.Overtaken:
		l.units.Yield(c.record)
		l.rivalAt = c.now
		clear(l.followers)
		for _, p := range l.peers {
			p.fenced = false
		}
	default:
		l.units.Merge(c.record, outcome)
	}
}

// restore takes the store back. A leader that knew the lost record and can notice the loss goes on.
// Otherwise a new one has only the nodes' reports.
func (c *cluster) restore() {
	l, backup := c.leaders[0], c.backups[c.IntN(len(c.backups))]
	goesOn := !l.units.IsWriting() && l.seq == c.seq && (backup.Reserved < c.record.Reserved || backup.Promises == nil)
	c.record = backup
	c.record.Writer = "restore"
	c.seq++
	for _, n := range c.nodes {
		n.unrecorded = true
		n.inTransit = nil
	}
	if goesOn {
		l.informed = slices.Clone(c.nodes)
		c.leaders = c.leaders[:1]
	} else {
		c.lead(false)
	}
}

func (c *cluster) pause() {
	c.now = c.now.Add(time.Millisecond)
	switch n := c.IntN(200); {
	case n == 0:
		c.now = c.now.Add(hold)
	case n < 3:
		c.now = c.now.Add(Lead / 2)
	case n < 12:
		c.now = c.now.Add(Silence)
	case n < 30:
		c.now = c.now.Add(planEvery)
	}
	if c.now.Sub(c.leaders[0].began) > Lead {
		c.leaders = c.leaders[:1]
	}
}

func (c *cluster) step() {
	c.pause()
	l, n := c.leaders[c.IntN(len(c.leaders))], c.nodes[c.IntN(len(c.nodes))]
	p, r := l.peers[n.name], c.report(l, n)
	isKnown := p != nil && p.process == n.process
	isRecorded := !slices.ContainsFunc(c.nodes, func(n *node) bool { return n.unrecorded })
	wanted := []int64{0, 0, 0, 0, 0, 5, 5, limit / 8}[c.IntN(8)]
	switch step := c.IntN(42); {
	case step < 19 && n == l.unreachable:
	case step < 12:
		c.exchange(l, n, r, wanted)
		c.receive(n, n.inTransit[len(n.inTransit)-1])
	case step < 15:
		c.exchange(l, n, r, wanted)
	case step < 17 && isKnown && p.delayed == nil:
		p.delayed = &r
	case step < 17 && isKnown:
		c.exchange(l, n, *p.delayed, wanted)
	case step < 18: // The leader has never sent this stamp.
		r.Stamp = c.now.Add(time.Hour).UnixNano()
		c.exchange(l, n, r, wanted)
	case step < 19:
		c.restart(l, n)
	case step < 25:
		c.write(l, wanted, true, true)
	case step < 29:
		c.write(l, wanted, c.oneIn(2), c.oneIn(2))
	case step < 31 && len(n.inTransit) > 0:
		c.receive(n, n.inTransit[max(len(n.inTransit)-1-c.IntN(3), 0)])
	case step == 31 && len(l.writes) > 1:
		c.arrive(l.writes[len(l.writes)-1-c.IntN(2)])
	case step < 36 && c.hasBegun(n):
		n.onDisk = true
		n.report.Drawn += c.Int64N(max(c.usable(n).Ceiling-n.report.Drawn, 0)/4 + 1)
	case step == 36 && isKnown:
		l.SetDraining(p.share, c.oneIn(3))
	case step == 37, step == 38: // Only a node that is dead, where lost promises are released, may lose its promise.
		dead := c.oneIn(2)
		l.MarkAbsent(func(name string) (bool, bool) { return name == n.name, dead }, !dead)
		if !c.overlaps && isRecorded && !slices.ContainsFunc(c.nodes, c.hasUncounted) {
			l.ClearUntil(c.now)
		}
	case step == 39 && isRecorded && c.oneIn(2):
		c.lead(c.overlaps)
	case step == 40 && isRecorded && c.restores:
		c.restore()
	case step == 41 && c.abandons:
		l.Expect(func(name string) bool { return name != n.name })
	}
}

func entryOf(r quota.PeriodRecord, n *node) quota.PromiseEntry {
	if r.Promises != nil {
		for _, e := range *r.Promises {
			if e.Node == n.name {
				return e
			}
		}
	}
	return quota.PromiseEntry{}
}

func (c *cluster) hasUncounted(n *node) bool { return n.report.Drawn > entryOf(c.record, n).Drawn }
