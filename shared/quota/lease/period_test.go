package lease

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/quota/period"
)

// tenSeconds is a calendar of periods of ten seconds.
func tenSeconds(now time.Time) (int64, time.Time) {
	number := now.Unix() / 10 * 10
	return number, time.Unix(number+10, 0)
}

// midnight is where the clocks of the tests begin.
var midnight = time.Unix(1_700_000_000, 0)

// office is one ledger and one node that hear each other at once.
type office struct {
	t      *testing.T
	now    int64
	ledger *period.Ledger
	node   *Period
	record quota.PeriodRecord // in the store
	seq    uint64
	writes int
}

func newOffice(t *testing.T, limit int64) *office {
	o := &office{t: t, ledger: period.New(period.Params{Limit: limit, Rule: tenSeconds}, "a", quota.PeriodRecord{}, 0), node: NewPeriod(0, nil, false)}
	o.ledger.Open()
	return o
}

// exchange lets the node report, the ledger write, and the node hear what came of it.
func (o *office) exchange(urgent bool) {
	wall := midnight.Add(time.Duration(o.now))
	nonce := o.now
	if a, ok := o.ledger.Report(wall, "n", 1, true, o.node.Report(o.now, urgent)); ok {
		o.node.Apply(o.now, nonce, a)
	}
	for {
		r, seq, ok := o.ledger.Write(wall)
		if !ok {
			break
		}
		if seq != o.seq {
			o.t.Fatalf("writes at %d, the store is at %d", seq, o.seq)
		}
		o.record, o.seq, o.writes = r, seq+1, o.writes+1
		o.ledger.Stored(wall, r, o.seq)
	}
	if a, ok := o.ledger.Answer(wall, "n", 1); ok {
		o.node.Apply(o.now, nonce, a)
	}
}

// spend takes a cost, or waits for it for the time of one exchange.
func (o *office) spend(cost int64) bool {
	w := NewPeriodWindow(o.node)
	_, d := w.Take(o.now, cost)
	if d.OK {
		return true
	}
	ask := w.Queue(o.now, cost, d, Turn{Arrived: o.now})
	if ask == nil {
		return false
	}
	o.exchange(true)
	return ask.End().OK
}

// All of a period can be spent, to the last thousandth, and nothing of the next one.
func TestPeriodIsSpentToTheEnd(t *testing.T) {
	for _, limit := range []int64{1, 999, 20_000_000, 30e9, quota.MaxTotal} {
		o := newOffice(t, limit)
		o.exchange(false)
		for range 3 {
			spent, cost := int64(0), min(limit/3+1, 1e12) // a bucket holds a thousand million units
			for refused := 0; refused < 2; {
				o.now += ms
				if o.spend(cost) {
					spent += cost
					continue
				}
				if cost == 1 {
					refused++
				}
				cost = max(cost/2, 1)
			}
			if spent != limit || o.record.Reserved > limit+1 { // Listing the node may add a thousandth.
				t.Errorf("limit %d: spent %d, reserved %d", limit, spent, o.record.Reserved)
			}
			if d := (&Window{period: o.node}); !d.period.Spent(o.now, 1) {
				t.Errorf("limit %d: it is not known to be spent", limit)
			}
			o.now = (o.now/(10*second) + 1) * 10 * second
			o.exchange(false)
		}
		if o.writes > 3*1000 {
			t.Errorf("limit %d: %d writes", limit, o.writes)
		}
	}
}

// A large total needs few writes and few reports: nodes have pieces that follow demand,
// and no more than 0.2 % is reserved and unspent.
func TestPeriodInPieces(t *testing.T) {
	const limit = 10_000_000_000
	o := newOffice(t, limit)
	o.exchange(false)
	urgent, refused := 0, 0
	for o.now < 9*second {
		o.now += ms
		if !o.spend(26_000) {
			refused++
		}
		if o.node.UrgentAt() <= o.now {
			urgent++
			o.exchange(true)
		}
		if o.now%(50*ms) == 0 {
			o.exchange(false)
			if s := o.ledger.Status(midnight.Add(time.Duration(o.now))); s.Unspent > limit/500 || s.Used != 26_000*(o.now/ms-int64(refused)) {
				t.Fatalf("%+v", s)
			}
		}
	}
	if refused > 0 || urgent > 100 || o.writes > 40 {
		t.Errorf("%d refused, %d urgent reports, %d writes", refused, urgent, o.writes)
	}
}

// What is settled after a boundary changes nothing in the next period.
func TestSettledAfterTheBoundary(t *testing.T) {
	o := newOffice(t, 100_000)
	o.exchange(false)
	w := NewPeriodWindow(o.node)
	_, d := w.Take(o.now, 60_000)
	ask := w.Queue(o.now, 60_000, d, Turn{Arrived: o.now})
	o.exchange(true)
	if !ask.End().OK {
		t.Fatal("refused")
	}
	c := ask.Charge()
	o.now = 10 * second
	o.exchange(false)
	c.Settle(o.now, 0)
	if o.spend(100_001) || !o.spend(100_000) || o.spend(1) {
		t.Error("the next period is not of its own size")
	}
}

// What a node has dies at the boundary without a word from the leader.
func TestPeriodEndsByItself(t *testing.T) {
	o := newOffice(t, 10_000_000_000)
	o.exchange(false)
	o.exchange(false)
	w := NewPeriodWindow(o.node)
	if _, d := w.Take(9*second, 1); !d.OK {
		t.Errorf("a second before the boundary: %+v", d)
	}
	if _, d := w.Take(10*second, 1); d.OK || !w.Ended(10*second, 1) {
		t.Errorf("at the boundary: %+v", d)
	}
}

// The world of random runs: ledgers that do not know of each other, one store, and nodes
// behind a network that loses, repeats, delays and reorders.
type chaos struct {
	*rand.Rand
	now     int64
	events  map[int64][]func()
	record  quota.PeriodRecord
	seq     uint64
	ledgers []*keeper
	nodes   []*holder
	limit   int64
	spent   map[int64]int64 // by period
	faults  bool
}

type keeper struct {
	*period.Ledger
	heard map[int]int64 // the newest report of each node
	epoch uint64
	skew  time.Duration // of its time of day
	up    bool
}

type holder struct {
	*Period
	epoch       uint64
	incarnation uint64
	nonce       int64 // of the newest report
}

func (c *chaos) after(d int64, do func()) {
	c.events[c.now+d] = append(c.events[c.now+d], do)
}

func (c *chaos) one(n int) bool { return c.IntN(n) == 0 }

// send delivers a message, or does not, or twice, or much later.
func (c *chaos) send(do func()) {
	copies := 1
	if c.faults && c.one(10) {
		copies = c.IntN(3)
	}
	for range copies {
		d := 1 + c.Int64N(5)
		if c.faults && c.one(20) {
			d += c.Int64N(3000)
		}
		c.after(d, do)
	}
}

func (c *chaos) wall(k *keeper) time.Time {
	return midnight.Add(time.Duration(c.now) * time.Millisecond).Add(k.skew)
}

func (c *chaos) startLedger() {
	k := &keeper{heard: map[int]int64{}, epoch: uint64(len(c.ledgers) + 1), up: true}
	if c.faults {
		k.skew = time.Duration(c.Int64N(400)-200) * time.Millisecond
	}
	k.Ledger = period.New(period.Params{Limit: c.limit, Usual: c.Int64N(50_000), Rule: tenSeconds}, fmt.Sprint(k.epoch), c.record, c.seq)
	k.Open()
	c.ledgers = append(c.ledgers, k)
}

// write tries a ledger's next write: it may fail, or succeed without a word of it.
func (c *chaos) write(k *keeper) {
	r, seq, ok := k.Write(c.wall(k))
	if !ok || !k.up {
		return
	}
	c.after(1+c.Int64N(5), func() {
		if seq == c.seq && !(c.faults && c.one(10)) {
			c.record, c.seq = r, c.seq+1
		}
		if c.faults && c.one(30) { // nobody learns of it before the store is asked
			c.after(1+c.Int64N(500), func() { c.stored(k) })
			return
		}
		c.after(1+c.Int64N(3), func() { c.stored(k) })
	})
}

func (c *chaos) stored(k *keeper) {
	if !k.up {
		return
	}
	k.Stored(c.wall(k), c.record, c.seq)
	for i, n := range c.nodes {
		if a, ok := k.Answer(c.wall(k), fmt.Sprint(i), n.incarnation); ok {
			c.answer(k, n, n.nonce, a)
		}
	}
	c.write(k)
}

func (c *chaos) report(i int, urgent bool) {
	n := c.nodes[i]
	n.nonce = c.now * ms
	nonce, incarnation, epoch := n.nonce, n.incarnation, n.epoch
	r := n.Report(nonce, urgent)
	for _, k := range c.ledgers {
		c.send(func() {
			if !k.up || epoch > k.epoch || nonce <= k.heard[i] {
				return
			}
			k.heard[i] = nonce
			if a, ok := k.Report(c.wall(k), fmt.Sprint(i), incarnation, epoch == k.epoch, r); ok {
				c.answer(k, n, nonce, a)
			}
			c.write(k)
		})
	}
}

func (c *chaos) answer(k *keeper, n *holder, nonce int64, a quota.PeriodAnswer) {
	incarnation := n.incarnation
	c.send(func() {
		if n.incarnation != incarnation || k.epoch < n.epoch {
			return
		}
		if k.epoch > n.epoch {
			n.epoch = k.epoch
			n.Follow()
		}
		n.Apply(c.now*ms, nonce, a)
	})
}

// take lets a request come to a node.
func (c *chaos) take(n *holder, t *testing.T) {
	w := NewPeriodWindow(n.Period)
	cost := 1 + c.Int64N(max(c.limit/int64(10+c.IntN(300)), 1))
	charge, d := w.Take(c.now*ms, cost)
	if d.OK {
		c.admitted(n, charge, cost, t)
		return
	}
	if ask := w.Queue(c.now*ms, cost, d, Turn{Arrived: c.now * ms}); ask != nil {
		c.after(20, func() {
			if ask.End().OK {
				c.admitted(n, ask.Charge(), cost, t)
			}
		})
	}
}

func (c *chaos) admitted(n *holder, charge Charge, cost int64, t *testing.T) {
	number := int64(0)
	if x := n.piece.Load(); x.bucket == charge.bucket {
		number = x.number
	} else {
		return // it was served just before the boundary; its period is over
	}
	c.spent[number] += cost
	if c.spent[number] > c.limit {
		t.Fatalf("at %d ms: %d of %d were spent in period %d", c.now, c.spent[number], c.limit, number)
	}
	if c.one(5) {
		c.after(c.Int64N(200), func() {
			charge.Settle(c.now*ms, 0)
			if x := n.piece.Load(); x.bucket == charge.bucket {
				c.spent[number] -= cost
			}
		})
	}
}

func runPeriods(t *testing.T, seed uint64, faults bool) (used []float64) {
	c := &chaos{Rand: rand.New(rand.NewPCG(seed, 7)), events: map[int64][]func(){}, spent: map[int64]int64{}, faults: faults}
	c.limit = []int64{1000, 300_000, 20_000_000, 30_000_000_000}[c.IntN(4)]
	c.startLedger()
	for range 1 + c.IntN(5) {
		c.nodes = append(c.nodes, &holder{Period: NewPeriod(0, nil, false), incarnation: 1})
	}
	for c.now = 0; c.now < 31_000; c.now++ {
		for _, do := range c.events[c.now] {
			do()
		}
		delete(c.events, c.now)
		for i, n := range c.nodes {
			if c.one(10) {
				c.take(n, t)
			}
			if tick := (c.now+int64(i)*7)%50 == 0; tick || n.UrgentAt() <= c.now*ms {
				c.report(i, !tick)
			}
		}
		if !faults || !c.one(1000) {
			continue
		}
		switch i := c.IntN(len(c.nodes)); c.IntN(4) {
		case 0: // a node dies and comes back
			c.nodes[i] = &holder{Period: NewPeriod(c.now*ms, nil, false), incarnation: c.nodes[i].incarnation + 1}
		case 1: // another leader, while this one goes on
			c.startLedger()
		case 2: // the leader dies
			c.ledgers[len(c.ledgers)-1].up = false
			c.after(c.Int64N(2000), c.startLedger)
		case 3:
			c.ledgers[0].up = false
		}
	}
	for number := midnight.Unix(); number < midnight.Unix()+30; number += 10 {
		used = append(used, float64(c.spent[number])/float64(c.limit))
	}
	return used
}

// In no order of crashes, lost writes, conflicts and messages more is spent in a period
// than its total.
func TestPeriodsWithFaults(t *testing.T) {
	seeds := uint64(300)
	if testing.Short() {
		seeds /= 8
	}
	for seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { runPeriods(t, seed, true) })
	}
}

func FuzzPeriods(f *testing.F) {
	f.Add(uint64(1))
	f.Fuzz(func(t *testing.T, seed uint64) { runPeriods(t, seed, true) })
}

// A request that waited is refused by the leader's newest figures, not by those at its arrival.
func TestRefusalAfterWaitingIsCurrent(t *testing.T) {
	o := newOffice(t, 2000)
	o.exchange(false)
	o.ledger.SetUsed(midnight, 2000)
	w := NewPeriodWindow(o.node)
	_, before := w.Take(o.now, 1000)
	ask := w.Queue(o.now, 1000, before, Turn{Arrived: o.now})
	o.exchange(true)
	if d := ask.End(); before.Remaining != 2 || d.OK || d.Remaining != 0 || d.RetryAfter < 9*second {
		t.Errorf("before %+v, after %+v", before, d)
	}
}

func TestCorrectionSurvivesARestartAndALostStore(t *testing.T) {
	o := newOffice(t, 100_000)
	o.spend(14_000)
	o.ledger.SetUsed(midnight, 90_000)
	o.exchange(false)
	next := NewPeriod(o.now, nil, false)
	next.Resume(o.now, o.node.Unspent(o.now))
	l := newOffice(t, 100_000).ledger
	l.Repair(midnight, quota.PeriodReport{Number: o.record.Number, Total: o.record.Reserved, Spare: o.record.Spare, Foreign: 80_000})
	l.Repair(midnight, next.Report(o.now, false))
	if s := l.Status(midnight); s.Used != 90_000 {
		t.Errorf("%+v", s)
	}
}

// The leader has sent a response before it heard that the node has returned its units.
func TestReturnedUnitsOutlastAnOlderResponse(t *testing.T) {
	p := NewPeriod(0, make(chan struct{}, 1), false)
	granted := quota.PeriodAnswer{Number: 1, Left: 3600 * quota.Second, Granted: 400_000}
	p.Apply(2, 1, granted)
	if r := p.Report(3, false); r.Returned != 400_000 {
		t.Fatalf("the report is %+v", r)
	}
	p.Apply(4, 1, granted)
	if p.Spent(4, 400_000) {
		t.Error("units on their way to the leader count as spent")
	}
	p.Apply(5, 3, granted)
	if !p.Spent(5, 400_000) {
		t.Error("units that the leader has given to others are still counted")
	}
}
