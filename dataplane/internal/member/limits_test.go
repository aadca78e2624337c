package member

import (
	"testing"

	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/quota/lease"
	"apiproxy.internal/shared/wire"
)

// share is a tenth of 1000/s, as a process left it.
var share = quota.Saved{Holding: quota.Holding{Rate: 100 * quota.PerSecond, Capacity: quota.Token}, Until: start + 600*second}

// left is what a process left that had it of two limits.
var left = Saved{Holder: "i1", Leases: map[string]quota.Saved{"global": share, "per_provider/a": share}}

func (b *bench) modes(want map[string]lease.Mode, when string) {
	b.t.Helper()
	for name, mode := range want {
		if s := b.Limits.Lease(b.now, name).Status(b.now); s.Mode != mode {
			b.t.Errorf("%s: %s is %v, want %v", when, name, s.Mode, mode)
		}
	}
}

// What the process before has left is used only if no leader is found: one that
// leads may have found it dead and given its part away. Limits that the
// configuration names later are treated alike.
func TestSavedLeasesWaitForTheSearchForALeader(t *testing.T) {
	for name, row := range map[string]struct {
		decide func(l *Limits)
		want   lease.Mode
	}{
		"undecided":            {func(*Limits) {}, lease.None},
		"no leader":            {func(l *Limits) { l.resume(start) }, lease.Holding},
		"a leader":             {(*Limits).forgo, lease.None},
		"a leader, then none":  {func(l *Limits) { l.forgo(); l.resume(start) }, lease.None},
		"none, then a leader":  {func(l *Limits) { l.resume(start); l.forgo() }, lease.Holding},
		"no leader, said once": {func(l *Limits) { l.resume(start); l.resume(start) }, lease.Holding},
	} {
		b := newBench(t, left)
		b.Limits.Lease(start, "global")
		row.decide(b.Limits)
		b.modes(map[string]lease.Mode{"global": row.want, "per_provider/a": row.want}, name)
	}
}

// What a node may still use it reports, whether its configuration names the limit or
// not: the leader takes what is not in a report for free.
func TestResumedLeasesAreReported(t *testing.T) {
	b := newBench(t, left)
	b.Limits.Lease(start, "global")
	b.after(second) // without access to NATS
	for name := range left.Leases {
		if r := b.reports[len(b.reports)-1].Limits[name]; r.Holding().Rate != share.Rate {
			t.Errorf("%s: %+v is reported", name, r)
		}
	}
}

// What was taken up is given up when it turns out that others have it, limits that
// come later are not given it, and what a leader gave stays.
func TestRevokedLeases(t *testing.T) {
	b := newBench(t, left)
	b.Limits.Lease(start, "global")
	b.Limits.Lease(start, "per_provider/b")
	b.after(second)
	b.Limits.apply(b.now, map[string]quota.Answer{"per_provider/b": {Term: 1, Nonce: b.now, Lease: quota.DefaultHold}})
	b.Limits.revoke(b.now)
	b.modes(map[string]lease.Mode{"global": lease.Closed, "per_provider/a": lease.Closed, "per_provider/b": lease.Leased, "per_provider/c": lease.None}, "revoked")
}

// The list of members says whether a node that finds no leader may go on.
func TestResume(t *testing.T) {
	own := wire.Member{Node: "n1", Incarnation: "i1", State: "live"}
	dead := wire.Member{Node: "n1", Incarnation: "i1", State: "gone", Reason: "refused"}
	for name, row := range map[string]struct {
		connected bool
		entry     wire.Member
		read      bool
		want      lease.Mode
		did       []string
	}{
		"no access to NATS":          {false, own, false, lease.Holding, nil},
		"the list says yes":          {true, own, true, lease.Holding, []string{"list"}},
		"the list says no":           {true, dead, true, lease.None, []string{"list", "revoked: refused"}},
		"the list cannot be read":    {true, own, false, lease.None, []string{"list"}},
		"the list has another one":   {true, wire.Member{Incarnation: "i0", State: "live"}, true, lease.None, []string{"list", "revoked: "}},
		"the list has never seen it": {true, wire.Member{}, true, lease.None, []string{"list", "revoked: "}},
	} {
		b := newBench(t, left)
		b.Connected(row.connected)
		b.Limits.Lease(start, "global")
		b.after(resumeAfter - 1)
		b.modes(map[string]lease.Mode{"global": lease.None}, name+", before it has looked for a leader")
		b.after(1)
		if row.connected {
			b.Listed(b.now, row.entry, row.read)
		}
		b.modes(map[string]lease.Mode{"global": row.want}, name)
		b.expect(name, row.did...)
	}
}

// Taken up without the list, given up when it can be read and says so; while it cannot
// be read the node asks again.
func TestResumedUnchecked(t *testing.T) {
	b := newBench(t, left)
	b.Limits.Lease(start, "global")
	b.after(second)
	b.modes(map[string]lease.Mode{"global": lease.Holding}, "unchecked")
	b.Connected(true)
	b.after(second)
	b.expect("one question at a time", "list")
	b.Listed(b.now, wire.Member{}, false)
	b.after(second)
	b.expect("again", "list")
	b.Listed(b.now, wire.Member{}, true)
	b.modes(map[string]lease.Mode{"global": lease.Closed}, "denied")
}

// The stored leases never name more than the node has once a report has left.
func TestKeep(t *testing.T) {
	b := newBench(t, Saved{})
	b.Limits.Lease(start, "global")
	given := quota.Answer{Term: 1, Lease: 600 * second, Reserve: quota.MaxCapacity, TargetRate: quota.MaxRate}
	hear := func() {
		a := b.answer()
		given.Nonce = a.Nonce
		a.Limits = map[string]quota.Answer{"global": given}
		b.Hear(b.now, a)
		given.Seq++
	}
	b.after(quota.Tick)
	if len(b.kept) > 0 {
		t.Errorf("nothing is held, and %+v was stored", b.kept)
	}
	hear()
	b.after(quota.Tick)
	given.Granted = quota.Sum{Rate: 100 * quota.PerSecond, Capacity: 100 * quota.Token}
	hear()
	b.after(keepEvery + quota.Tick)
	hear()
	if s := b.kept[len(b.kept)-1]; s.Holder != "i2" || s.Leases["global"].Rate != 90*quota.PerSecond {
		t.Errorf("stored %+v", s)
	}
	stored := len(b.kept)
	given.TargetRate = 95 * quota.PerSecond // a small cut
	hear()
	b.after(quota.Tick)
	if len(b.kept) != stored {
		t.Error("stored again for a small cut")
	}
	given.TargetRate = 50 * quota.PerSecond
	hear()
	b.after(quota.Tick)
	if s := b.kept[len(b.kept)-1]; len(b.kept) != stored+1 || s.Leases["global"].Rate != 45*quota.PerSecond {
		t.Errorf("what was handed back is still stored: %+v", s)
	}
	b.full, given.TargetRate, b.did = true, 10*quota.PerSecond, nil
	hear()
	b.after(quota.Tick)
	b.expect("the disk fails", "forget")
}

// What was handed over more than 2 s ago the leader counts as lost: it may have given
// it to others. So it must not be taken in, even if a newer report was answered.
func TestLateAnswersHandNothingOver(t *testing.T) {
	for late, taken := range map[int64]bool{quota.Fresh - 1: true, quota.Fresh: false, 3 * second: false} {
		b := newBench(t, Saved{})
		l := b.Limits.Lease(start, "global")
		b.after(quota.Tick)
		a := b.answer()
		a.Limits = map[string]quota.Answer{"global": {Nonce: a.Nonce, Seq: 2, Lease: 600 * second, Granted: quota.Sum{Capacity: 5 * quota.Token, Tokens: 5 * quota.Token}}}
		b.now = a.Nonce + late
		newer := a
		newer.Nonce = b.now
		newer.Limits = map[string]quota.Answer{"global": {Nonce: b.now, Seq: 1, Lease: 600 * second}}
		b.Hear(b.now, newer)
		b.Hear(b.now, a)
		if s := l.Status(b.now); (s.Received.Tokens > 0) != taken {
			t.Errorf("after %d ns: took in %+v", late, s.Received)
		}
	}
}
