package recovery

import (
	"testing"
	"time"

	"pgregory.net/rapid"

	"apiproxy.internal/shared/quota"
)

const total = 10_000

// takeover is a ledger that has inherited a record, and the truth that it has to find.
type takeover struct {
	Balances
	now time.Time
	// awaited has what the nodes will report that have not done so.
	awaited []quota.NodeBalance
	// unspent is what the earlier leader had left when it stopped.
	unspent, recovered int64
	crashed            bool
	// mayRecover says whether the write in progress may free units.
	mayRecover bool
}

func newTakeover(t *rapid.T) *takeover {
	stored := quota.Balances{Free: rapid.Int64Range(0, 1000).Draw(t, "free")}
	w := &takeover{now: time.Unix(1, 0), unspent: stored.Free}
	for _, node := range []string{"a", "b", "c"} {
		entry := quota.NodeBalance{Node: node, Series: 1, Net: 500, Unspent: rapid.Int64Range(0, 500).Draw(t, "held")}
		stored.Nodes = append(stored.Nodes, entry)
		granted := rapid.Int64Range(-entry.Unspent, w.unspent).Draw(t, "granted after the write")
		w.unspent -= granted
		w.awaited = append(w.awaited, quota.NodeBalance{Node: node, Series: 1, Net: entry.Net + granted})
	}
	w.Balances = New(quota.PeriodRecord{Reserved: total, Balances: &stored})
	w.Tick(w.now, total)
	return w
}

// resolve ends the wait for the next node.
func (w *takeover) resolve(t *rapid.T, crashes bool) {
	node := w.awaited[0]
	w.awaited = w.awaited[1:]
	fates := []string{"reports", "ends", "restarts", "dies", "times out"}
	if !crashes {
		fates = fates[:2]
	}
	switch rapid.SampledFrom(fates).Draw(t, "fate") {
	case "reports":
		w.Reconcile(node, false, total)
		return
	case "ends":
		w.ReconcileEnded(node, total)
		return
	case "restarts":
		w.Reconcile(quota.NodeBalance{Node: node.Node, Series: 2}, false, total)
	case "dies":
		w.MarkDead(func(id string) bool { return id == node.Node })
		w.Tick(w.now, total)
	case "times out":
		w.awaited = nil
		w.Tick(w.now.Add(Timeout+1), total)
	}
	w.crashed = true
}

func (w *takeover) confirm(t *rapid.T) {
	recovered := w.Confirm()
	if recovered != 0 && !w.mayRecover {
		t.Fatalf("a write has freed %d units too early", recovered)
	}
	w.recovered += recovered
	w.mayRecover = false
}

func TestOnlyProvenUnitsBecomeFree(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := newTakeover(t)
		crashes := rapid.Bool().Draw(t, "nodes crash")
		for range 12 {
			switch step := rapid.IntRange(0, 3).Draw(t, "step"); {
			case step == 0 && len(w.awaited) > 0:
				w.resolve(t, crashes)
			case step == 1:
				open := rapid.Bool().Draw(t, "open")
				w.BeginWrite(open)
				w.mayRecover = open && len(w.awaited) == 0
			case step == 2:
				w.confirm(t)
			case step == 3: // The next leader goes on from this one's record.
				w.Balances = New(quota.PeriodRecord{Reserved: total, Balances: new(w.ForRecord()), Unsettled: w.Unsettled()})
				w.Tick(w.now, total)
			}
			if w.IsWaiting() != (len(w.awaited) > 0) {
				t.Fatalf("%d nodes have not reported: %+v", len(w.awaited), w.Balances)
			}
		}
		for len(w.awaited) > 0 {
			w.resolve(t, crashes)
		}
		w.BeginWrite(true)
		w.mayRecover = true
		w.confirm(t)
		switch {
		case w.Outstanding() != 0:
			t.Fatalf("%d units are neither free nor unsettled", w.Outstanding())
		case w.crashed && (w.recovered != 0 || w.Unsettled() < w.unspent):
			t.Fatalf("%d were unspent at a crash: %d are free and %d unsettled", w.unspent, w.recovered, w.Unsettled())
		case !w.crashed && (w.recovered != w.unspent || w.Unsettled() != 0):
			t.Fatalf("%d were unspent: %d are free and %d unsettled", w.unspent, w.recovered, w.Unsettled())
		}
	})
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
		"a restored store": (*Balances).Disinherit,
	} {
		b := New(found)
		b.BeginWrite(true)
		outdate(&b)
		if recovered := b.Confirm(); recovered != 0 || b.Outstanding() != 0 {
			t.Errorf("%s: %d are free and %d outstanding", name, recovered, b.Outstanding())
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
