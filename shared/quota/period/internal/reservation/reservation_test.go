package reservation

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"apiproxy.internal/shared/quota"
)

// version is a record with its sequence. In a write, that is the sequence which it replaces.
type version struct {
	record quota.PeriodRecord
	seq    uint64
}

// ledger is Units, and what it has really done and seen.
type ledger struct {
	Units
	name string
	// known is the version that the store last returned.
	known version
	// write is the one in progress, or nil. change is what it does.
	write  *version
	change Change
	// handedOut is what nodes have received from this ledger and not returned.
	handedOut int64
	repaired  bool
}

// rivals are ledgers that share a store. Their writes may be lost, or arrive at any later time.
type rivals struct {
	*rand.Rand
	t       *testing.T
	seed    uint64
	ledgers []*ledger
	store   version
	// stored is the write that the store has, and storedBy its author. Both are nil after a restore.
	stored    *version
	storedBy  *ledger
	history   []quota.PeriodRecord
	inTransit map[*ledger][]*version
	// drawn is what the confirmed writes have counted of standby shares.
	drawn int64
}

func (w *rivals) upTo(most int64) int64 { return w.Int64N(most + 1) }

func (w *rivals) require(u *ledger, holds bool, violation string) {
	w.t.Helper()
	if !holds {
		w.t.Fatalf("seed %d: %s:\n%+v\nThe store has %+v", w.seed, violation, *u, w.store)
	}
}

func (w *rivals) lead() {
	name := fmt.Sprint("leader ", len(w.ledgers))
	w.ledgers = append(w.ledgers, &ledger{Units: New(name, w.store.record, w.store.seq), name: name, known: w.store})
}

func (w *rivals) begin(u *ledger) {
	if u.write != nil {
		return
	}
	u.change = Change{Reserve: w.upTo(1) * w.upTo(100), Claim: w.upTo(u.Spare()), Drawn: w.upTo(1) * w.upTo(5), Increment: w.upTo(1)}
	free, total := u.Free(), u.Total()
	u.write = &version{}
	u.write.seq = u.BeginWrite(time.Unix(1, 0), u.change, &u.write.record)
	w.require(u, u.Free() == free && u.Total() == total, "a write has changed the units before it was stored")
	w.inTransit[u] = append(w.inTransit[u], u.write)
}

func (w *rivals) arrive(u *ledger, write *version) {
	if write.seq == w.store.seq {
		w.store = version{write.record, w.store.seq + 1}
		w.stored, w.storedBy = write, u
		w.history = append(w.history, write.record)
	}
}

func (w *rivals) end(u *ledger) {
	free, total, found := u.Free(), u.Total(), w.store.record
	mine := total - u.Others()
	w.require(u, u.IsRolledBack(found, 0) == (found.Reserved < u.known.record.Reserved), "an older record is misjudged")
	outcome, want := u.EndWrite(found, w.store.seq), Overtaken
	switch {
	case u.write != nil && u.write == w.stored:
		want = Succeeded
		u.Confirm(found)
		mine += u.change.Reserve + u.change.Drawn + u.change.Increment
		free += u.change.Reserve + u.change.Claim
		w.drawn += u.change.Drawn
	case w.store.seq == u.known.seq:
		want = Unchanged
		u.Merge(found, outcome)
	case w.storedBy == u:
		want = Superseded
		u.Merge(found, outcome)
	default:
		u.Yield(found)
		free = 0
		w.require(u, u.PredatesOtherWriter(found.Reserved-1) && !u.PredatesOtherWriter(found.Reserved), "the rival's total is forgotten")
	}
	u.write, u.known = nil, w.store
	w.require(u, outcome == want, "the outcome is wrong")
	w.require(u, u.Total()-u.Others() == mine && u.Free() == free, "the ledger has other units than its writes have reserved")
	w.require(u, u.Total() >= max(total, found.Reserved), "the total has fallen")
	w.require(u, u.TotalIsUnstored() == (found.Reserved < u.Total()), "the stored total is misjudged")
	w.require(u, found.Reserved >= total || u.Spare() == 0, "the spare units of an outdated record can be claimed again")
}

// move hands units out, takes them back, or makes them spare.
func (w *rivals) move(u *ledger) {
	switch taken, back := w.upTo(u.Free()), w.upTo(u.handedOut); w.IntN(5) {
	case 0:
		u.Release(taken)
	case 1:
		u.Return(back)
		u.handedOut -= back
	case 2:
		u.AddSpare(back)
		u.handedOut -= back
	default:
		u.Take(taken)
		u.handedOut += taken
	}
}

// repair lets a node report a total that the store has lost. A later leader has claimed the spare units.
func (w *rivals) repair(u *ledger) {
	total, before := u.Others()+1+w.upTo(100), u.Total()-u.Others()
	u.Repair(total, w.upTo(total))
	w.require(u, u.Total() >= total+before, "the reported total is not counted")
	w.require(u, len(w.inTransit[u]) == 0 || u.Spare() == 0, "the spare units of another history can be claimed")
	w.require(u, u.repaired || u.Total() >= total+u.handedOut+u.Free(), "spare units that two leaders have claimed count once")
	u.repaired = true
	u.change.Claim = 0
	w.end(u)
}

// check requires that no unit is in two places, and that a flawless history loses none.
func (w *rivals) check(flawless bool) {
	inUse, r := w.drawn, w.store.record
	for _, u := range w.ledgers {
		inUse += u.handedOut + u.Free()
	}
	for _, u := range w.ledgers {
		w.require(u, inUse <= r.Reserved-r.Spare, "more is free or handed out than the store has reserved")
		if u.known.seq == w.store.seq {
			w.require(u, inUse+u.Spare() <= r.Reserved, "units that are in use can be claimed")
		}
		w.require(u, !flawless || inUse+u.Spare() == u.Total(), "units are lost")
	}
}

func TestUnitsAreStoredBeforeTheyAreFree(t *testing.T) {
	for seed := range uint64(3000) {
		w := &rivals{Rand: rand.New(rand.NewPCG(seed, 1)), t: t, seed: seed, history: []quota.PeriodRecord{{}}, inTransit: map[*ledger][]*version{}}
		w.lead()
		flawless, restores := seed%4 == 0, seed%4 == 1
		for range 80 {
			u := w.ledgers[w.IntN(len(w.ledgers))]
			switch step := w.IntN(12); {
			case step < 2:
				w.begin(u)
			case step < 5:
				w.move(u)
			case step < 7 || flawless:
				w.begin(u)
				w.arrive(u, u.write)
				w.end(u)
			case step == 7 && len(w.inTransit[u]) > 0:
				writes := w.inTransit[u]
				w.arrive(u, writes[max(len(writes)-1-w.IntN(2), 0)])
			case step == 8:
				w.end(u)
			case step == 9 && len(w.ledgers) < 3:
				w.lead()
			case step == 10 && restores:
				w.store = version{w.history[w.IntN(len(w.history))], w.store.seq + 1}
				w.store.record.Writer = "restore"
				w.stored, w.storedBy = nil, nil
			case step == 11 && restores:
				w.repair(u)
			}
			if !restores {
				w.check(flawless)
			}
		}
	}
}

func TestNoUnitOutlivesItsPeriod(t *testing.T) {
	u := New("a", quota.PeriodRecord{Reserved: 50, Spare: 20}, 1)
	u.Yield(quota.PeriodRecord{Reserved: 60, Spare: 20})
	var r quota.PeriodRecord
	u.BeginWrite(time.Unix(1, 0), Change{Reserve: 10, Claim: 5}, &r)
	u.EndWrite(r, 2)
	u.Confirm(r)
	u.BeginPeriod()
	if want := (Units{writer: "a", writes: 1, seq: 2, change: u.change}); u != want {
		t.Errorf("the new period begins with %+v", u)
	}
}
