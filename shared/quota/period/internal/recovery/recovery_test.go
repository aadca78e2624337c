package recovery

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"apiproxy.internal/shared/quota"
)

const total = 10_000

// state is what has become of the process that an earlier leader has listed.
type state int

const (
	awaited  state = iota // It may still report in time.
	followed              // It has reported in time.
	atLarge               // It was given up, and may be running or have its units on its disk.
	returned              // It has reported after it was given up.
	replaced              // Its node runs with another series, which proves that it has ended.
)

type node struct {
	// NodeBalance is the true balance. Unspent includes the units that were granted after the last write.
	quota.NodeBalance
	state state
}

// takeover is a ledger that has inherited a record, and the truth that it has to find.
type takeover struct {
	Balances
	*rand.Rand
	t                 *testing.T
	seed              uint64
	nodes             []*node
	now, waitingSince time.Time
	// pool is the earlier leader's free units, and the units of the nodes that did not report in time.
	pool int64
	// silent is the unsettled units of other nodes, which are alive. dead is those of ended processes.
	silent, dead int64
	// inDoubt says that a part of the pool may be spent, and contested that a rival may hand it out.
	inDoubt, contested bool
	// forgetful says that a record was passed on while the pool was in doubt. It names no missing node.
	forgetful bool
	// hasWritten says that a write has succeeded, and mayRecover that the one in progress may free units.
	hasWritten, mayRecover bool
}

func newTakeover(t *testing.T, seed uint64) *takeover {
	w := &takeover{Rand: rand.New(rand.NewPCG(seed, 1)), t: t, seed: seed, now: time.Unix(1, 0)}
	w.pool, w.silent, w.dead = w.upTo(1000), w.upTo(1)*w.upTo(500), w.upTo(1)*w.upTo(500)
	stored := quota.Balances{Free: w.pool}
	for _, name := range []string{"a", "b", "c"} {
		entry := quota.NodeBalance{Node: name, Series: 1, Net: 500, Unspent: w.upTo(500)}
		stored.Nodes = append(stored.Nodes, entry)
		granted := w.upTo(w.pool+entry.Unspent) - entry.Unspent
		w.pool -= granted
		entry.Net += granted
		entry.Unspent += granted
		w.nodes = append(w.nodes, &node{NodeBalance: entry})
	}
	w.Balances = New(quota.PeriodRecord{Reserved: total, Balances: &stored, Unsettled: w.silent + w.dead, Orphaned: w.dead})
	w.waitingSince = w.now
	w.tick(0)
	return w
}

func (w *takeover) upTo(most int64) int64 { return w.Int64N(most + 1) }

func (w *takeover) has(states ...state) bool {
	return slices.ContainsFunc(w.nodes, func(n *node) bool { return slices.Contains(states, n.state) })
}

func (w *takeover) require(holds bool, violation string) {
	w.t.Helper()
	if !holds {
		w.t.Fatalf("seed %d: %s: the pool has %d units, silent nodes %d and dead ones %d:\n%+v", w.seed, violation, w.pool, w.silent, w.dead, w.Balances)
	}
}

func (w *takeover) giveUp(n *node) {
	if n.state == awaited {
		n.state = atLarge
		w.pool += n.Unspent
		w.inDoubt = true
	}
}

func (w *takeover) tick(pause time.Duration) {
	w.now = w.now.Add(pause)
	w.Tick(w.now, total)
	if w.now.Sub(w.waitingSince) > Timeout {
		for _, n := range w.nodes {
			w.giveUp(n)
		}
	}
}

// report lets the listed process follow the ledger, with the units that it has not spent.
func (w *takeover) report(n *node) {
	balance := n.NodeBalance
	balance.Unspent = w.upTo(n.Unspent)
	switch n.state {
	case awaited:
		n.state = followed
		w.Reconcile(balance, w.IntN(2) == 0, total)
	case atLarge:
		n.state = returned
		w.pool -= balance.Unspent
		w.Reconcile(balance, w.IntN(2) == 0, total)
	case followed: // It stops cleanly, and its next process continues the series.
		w.Await(balance)
		w.tick(0)
		w.require(w.Recoverable() == 0, "units are recoverable while a node is awaited")
		w.Reconcile(balance, false, total)
	}
}

// restart replaces the listed process. If it has not reported, the next one may bring some of its units.
func (w *takeover) restart(n *node) {
	next := quota.NodeBalance{Node: n.Node, Series: 2}
	if n.state == awaited || n.state == atLarge {
		next.Unspent = w.upTo(n.Unspent)
	}
	w.giveUp(n)
	n.state = replaced
	w.pool -= next.Unspent
	w.Reconcile(next, w.IntN(2) == 0, total)
}

// passOn lets the next leader go on from the record, or lets this one find it as a rival's.
func (w *takeover) passOn(toSuccessor bool) {
	record := quota.PeriodRecord{Reserved: total, Balances: new(w.ForRecord()), Unsettled: w.Unsettled(), Orphaned: w.Orphaned()}
	if toSuccessor {
		w.Balances = New(record)
		w.hasWritten = false
	} else {
		w.Inherit(record, total)
	}
	w.contested = w.contested || w.hasWritten
	w.inDoubt = w.inDoubt || w.contested
	w.forgetful = w.forgetful || w.inDoubt
	w.mayRecover = false
	w.waitingSince = w.now
	w.tick(0)
}

func (w *takeover) begin(open bool) {
	w.BeginWrite(open)
	w.mayRecover = open && !w.has(awaited) && !w.inDoubt
}

func (w *takeover) confirm() {
	var want int64
	if w.mayRecover {
		want = w.pool
	}
	w.require(w.Confirm() == want, "a write has freed other units than the proven ones")
	w.pool -= want
	w.hasWritten, w.mayRecover = true, false
}

func (w *takeover) step(crashes bool) {
	n := w.nodes[w.IntN(len(w.nodes))]
	switch step := w.IntN(14); {
	case step < 3:
		w.report(n)
	case step == 3 && n.state == awaited:
		n.state = followed
		w.ReconcileEnded(n.NodeBalance, total)
	case step == 4: // The last report of a process that the record does not list says nothing.
		w.ReconcileEnded(quota.NodeBalance{Node: n.Node, Series: 3}, total)
	case step == 5:
		w.begin(w.IntN(2) == 0)
	case step == 6:
		w.confirm()
	case step == 7 && w.IntN(3) == 0:
		w.passOn(w.IntN(2) == 0)
	case step == 8:
		amount := w.upTo(300)
		w.AddUnsettled(amount)
		w.silent += amount
	case step == 9:
		wanted, orphaned := w.upTo(300), w.Orphaned()
		taken := w.TakeOrphaned(wanted)
		w.require(taken == min(wanted, orphaned), "a count has freed other units than the orphaned ones")
		w.dead -= taken
	case step == 10 && crashes:
		w.tick(Timeout / 2)
	case step == 11 && crashes:
		w.MarkDead(func(name string) bool { return name == n.Node })
		w.giveUp(n)
		w.tick(0)
	case step > 11 && crashes:
		w.restart(n)
	}
}

// check compares the ledger with the truth.
func (w *takeover) check() {
	w.require(w.IsWaiting() == w.has(awaited), "the wrong nodes are awaited")
	if w.has(awaited) {
		w.require(w.Orphaned() <= w.dead, "units are orphaned while a node is awaited")
		return
	}
	if w.inDoubt && !w.contested && !w.has(atLarge, returned) {
		w.dead += w.pool
		w.pool = 0
	}
	spendable, outstanding := w.silent, w.pool
	if w.inDoubt {
		spendable, outstanding = w.silent+w.pool, 0
	}
	w.require(w.Outstanding() == outstanding, "the wrong units are outstanding")
	w.require(w.Unsettled()-w.Orphaned() >= spendable, "a count could free units that a process may still spend")
	w.require(w.Unsettled() >= spendable+w.dead, "units that may have been spent are not unsettled")
	if !w.forgetful {
		w.require(w.Unsettled() == spendable+w.dead && w.Orphaned() == w.dead, "units are withheld without a reason")
	}
}

func TestOnlyProvenUnitsBecomeFree(t *testing.T) {
	for seed := range uint64(10_000) {
		w := newTakeover(t, seed)
		for range w.IntN(40) {
			w.step(seed%4 != 0)
			w.check()
		}
		for _, n := range w.nodes {
			w.report(n)
			w.check()
		}
		w.begin(true)
		w.confirm()
		w.check()

		// A stated total settles the units of live nodes last, whichever process ends afterwards.
		left := w.upTo(w.Unsettled())
		w.SettleDownTo(left)
		for _, n := range w.nodes {
			w.restart(n)
		}
		w.require(w.Unsettled() == left && left-w.Orphaned() >= min(w.silent, left), "a stated total has settled the wrong units")
		w.Settle(w.upTo(left))
		w.require(w.Orphaned() <= w.Unsettled(), "settled units are still orphaned")
	}
}

// An older release has stopped, and its record shows only what the nodes held.
func TestAnOperatorFreesHeldUnitsOnce(t *testing.T) {
	for seed := range uint64(500) {
		random := rand.New(rand.NewPCG(seed, 1))
		held := map[string]int64{"a": random.Int64N(500), "b": random.Int64N(500)}
		b, now := New(quota.PeriodRecord{Reserved: total, Held: &held}), time.Unix(1, 0)
		unreported, freed := held["a"]+held["b"], int64(0)
		if seed%2 == 0 {
			b.Reconcile(quota.NodeBalance{Node: "a"}, false, total)
			b.ForgetHeld("a")
			unreported -= held["a"]
		}
		for range 8 {
			if random.IntN(4) == 0 {
				freed += b.RecoverHeld()
			} else {
				now = now.Add(Timeout / 2)
				b.Tick(now, total)
			}
			if freed+b.Outstanding()+b.Unsettled() != unreported || b.Recoverable()+b.Orphaned() != 0 {
				t.Fatalf("seed %d: %d were held, and %d are free: %+v", seed, unreported, freed, b)
			}
		}
	}
}

func TestFreedHeldUnitsAreNotOrphanedLater(t *testing.T) {
	const silent = 30
	held := map[string]int64{"a": 50}
	b := New(quota.PeriodRecord{Reserved: total, Held: &held, Unsettled: silent})
	b.MarkDead(func(string) bool { return true })
	b.Tick(time.Unix(1, 0), total)
	b.RecoverHeld()
	b.Reconcile(quota.NodeBalance{Node: "a", Series: 1}, false, total)
	if b.Unsettled() != silent || b.Orphaned() != 0 {
		t.Errorf("%d are unsettled and %d orphaned, want a silent node's %d and 0", b.Unsettled(), b.Orphaned(), silent)
	}
}

func TestNoMoreIsInheritedThanWasReserved(t *testing.T) {
	b := New(quota.PeriodRecord{Reserved: 50, Balances: &quota.Balances{Free: 70}})
	if b.Recoverable() != 50 {
		t.Errorf("%d of 50 are recoverable", b.Recoverable())
	}
}

// Two leaders write in turn, or a node knows a later record than the store.
func TestOutdatedBalancesFreeNothing(t *testing.T) {
	found := quota.PeriodRecord{Reserved: total, Balances: &quota.Balances{Free: 70}}
	for name, outdate := range map[string]func(b *Balances){
		"a rival": func(b *Balances) {
			b.Confirm()
			b.Inherit(found, total)
			b.BeginWrite(true)
		},
		"a restored store": func(b *Balances) {
			b.AddUnsettled(5)
			b.Orphan(5)
			b.Await(quota.NodeBalance{Node: "a", Unspent: 5})
			b.Disinherit()
		},
	} {
		b := New(found)
		b.BeginWrite(true)
		outdate(&b)
		if recovered := b.Confirm(); recovered != 0 || b.Outstanding() != 0 || b.Orphaned() != 0 {
			t.Errorf("%s: %d are free, %d outstanding and %d orphaned", name, recovered, b.Outstanding(), b.Orphaned())
		}
	}
}

// The node has stopped cleanly, and has also kept units from its standby share.
func TestAReturningNodeSettlesOnlyItsOwnUnits(t *testing.T) {
	entry := quota.NodeBalance{Node: "a", Series: 1, Net: 10, Unspent: 3}
	b := New(quota.PeriodRecord{Reserved: total, Balances: &quota.Balances{Free: 70, Nodes: []quota.NodeBalance{entry}}})
	b.MarkDead(func(string) bool { return true })
	b.Tick(time.Unix(1, 0), total)
	entry.Unspent = 9
	b.Reconcile(entry, false, total)
	if b.Unsettled() != 70 {
		t.Errorf("%d are unsettled, want the earlier leader's 70", b.Unsettled())
	}
}
