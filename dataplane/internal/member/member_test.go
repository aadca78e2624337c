package member

import (
	"slices"
	"testing"

	"apiproxy.internal/dataplane/internal/outcome"
	"apiproxy.internal/dataplane/internal/upstream/breaker"
	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/status"
	"apiproxy.internal/shared/wire"
)

const (
	ms     = int64(1e6)
	second = int64(1e9)
	start  = 100 * second
)

// bench is a Member whose effects are written down.
type bench struct {
	*Member
	t       *testing.T
	now     int64
	self    Self
	reports []wire.Report
	lost    bool // the next report cannot be sent
	kept    []Saved
	full    bool         // the disk
	purges  []wire.Purge // begun
	slow    bool         // purges take a while
	did     []string     // other effects
}

func (b *bench) Report(r wire.Report) bool { b.reports = append(b.reports, r); return !b.lost }
func (b *bench) Self() Self                { return b.self }
func (b *bench) Stats() *wire.Stats        { return &wire.Stats{Version: "v1"} }
func (b *bench) Fetch()                    { b.did = append(b.did, "fetch") }
func (b *bench) Forget()                   { b.did = append(b.did, "forget") }
func (b *bench) List()                     { b.did = append(b.did, "list") }
func (b *bench) Rejected(why string)       { b.did = append(b.did, "rejected: "+why) }
func (b *bench) Revoked(by wire.Member)    { b.did = append(b.did, "revoked: "+by.Reason) }

func (b *bench) BreakerChanged(provider string, t breaker.Transition) {
	b.did = append(b.did, provider+" "+t.To.String())
}

func (b *bench) Keep(s Saved) bool {
	b.kept = append(b.kept, s)
	return !b.full
}

func (b *bench) HearPurges([]wire.Purge) {}

func (b *bench) Purge(p wire.Purge, missed bool) (entries int, done bool) {
	if missed {
		p.Reason = "missed"
	}
	b.purges = append(b.purges, p)
	return len(b.purges), !b.slow
}

func newBench(t *testing.T, saved Saved) *bench {
	b := &bench{t: t, now: start, self: Self{State: status.Live, Revision: 5}}
	b.Member = New(start, Options{Node: "n1", Incarnation: "i2", Saved: saved}, b)
	return b
}

// after lets time pass, as a Loop does.
func (b *bench) after(d int64) {
	b.t.Helper()
	for end := b.now + d; ; {
		next := b.Advance(b.now)
		select {
		case <-b.Signal():
			next = b.Advance(b.now)
		default:
		}
		if next <= b.now {
			b.t.Fatalf("at %d ns the next moment is %d", b.now-start, next-start)
		}
		if next > end {
			b.now = end
			return
		}
		b.now = next
	}
}

// answer is one to the newest report.
func (b *bench) answer() wire.Answer {
	return wire.Answer{Head: wire.Now(), Incarnation: "i2", Nonce: b.reports[len(b.reports)-1].Nonce, Epoch: 7, Nodes: 3, Revision: 5}
}

func (b *bench) expect(what string, did ...string) {
	b.t.Helper()
	if !slices.Equal(b.did, did) {
		b.t.Errorf("%s: %q, want %q", what, b.did, did)
	}
	b.did = nil
}

// A report goes every 50 ms, and in between when something is urgent, but never two
// within 2 ms. Figures go with one a second, and again if a report was lost.
func TestWhenToReport(t *testing.T) {
	b := newBench(t, Saved{})
	b.after(second)
	if n := len(b.reports); n != 20 {
		t.Errorf("%d reports in a second without news", n)
	}
	stats := 0
	for _, r := range b.reports {
		if r.Stats != nil {
			stats++
		}
	}
	if stats != 1 {
		t.Errorf("figures in %d reports of a second", stats)
	}
	b.reports = nil
	for range 10 { // urgent all the time
		b.Urge()
		b.after(ms)
	}
	if n := len(b.reports); n != 5 {
		t.Errorf("%d reports in 10 ms of which each had news", n)
	}
	for i := range b.reports[1:] {
		if gap := b.reports[i+1].Nonce - b.reports[i].Nonce; gap < reportGap {
			t.Errorf("two reports within %d ns", gap)
		}
	}
	b.after(second) // the next figures are due in a moment
	b.reports, b.lost = nil, true
	b.after(quota.Tick)
	b.lost = false
	b.after(quota.Tick)
	if b.reports[1].Stats == nil {
		t.Error("a lost report is not made good by figures at once")
	}
}

// A process that was stopped goes on with one report, not with all that it has missed.
func TestMissedHeartbeats(t *testing.T) {
	b := newBench(t, Saved{})
	b.after(quota.Tick)
	b.now += 5 * second
	b.reports = nil
	b.after(quota.Tick)
	if n := len(b.reports); n > 3 {
		t.Errorf("%d reports in the 50 ms after a pause of 5 s", n)
	}
}

// Which answers a node believes, and what follows from them.
func TestHear(t *testing.T) {
	b := newBench(t, Saved{})
	up := b.Breakers.Breaker(start, "up", breaker.Config{})
	open := wire.NamedEntry{Provider: "up", BreakerEntry: wire.BreakerEntry{Head: wire.Now(), State: wire.BreakerOpen, Generation: wire.Generation{Epoch: 7, Gen: 1}}}
	hear := func(change func(a *wire.Answer)) {
		a := b.answer()
		a.Breakers, a.Revision = []wire.NamedEntry{open}, 6
		change(&a)
		b.Hear(b.now, a)
	}
	b.after(quota.Tick)
	for name, change := range map[string]func(a *wire.Answer){
		"for another process":    func(a *wire.Answer) { a.Incarnation = "i1"; a.Rejected = "no" },
		"of a report of 2 s ago": func(a *wire.Answer) { a.Nonce = b.now - quota.Fresh },
	} {
		hear(change)
		b.expect(name)
		if b.Led(b.now) || up.State(b.now) != outcome.Closed {
			t.Errorf("%s: believed", name)
		}
	}
	hear(func(a *wire.Answer) { a.Nonce = b.now - quota.Fresh + 1 })
	b.expect("a good one", "up open", "fetch")
	if !b.Led(b.now) || b.Led(b.now+1) {
		t.Error("a leader leads for 2 s from the sending of the newest report that it has answered")
	}
	open.Generation.Gen = 2
	hear(func(a *wire.Answer) { a.Epoch = 6 })
	b.expect("of an older leader")
	b.self.Refused = &wire.Refusal{Revision: 6}
	hear(func(a *wire.Answer) { a.Breakers = nil })
	b.expect("a revision that the node has refused")
	hear(func(a *wire.Answer) { a.Rejected = "the id is taken" })
	b.expect("rejected", "rejected: the id is taken")
	if b.after(quota.Tick); b.reports[len(b.reports)-1].Epoch != 7 {
		t.Error("the leader is not told that it is obeyed")
	}
}

// The last report says goodbye, and what is stored for a restart goes before.
func TestLeave(t *testing.T) {
	b := newBench(t, Saved{})
	b.Limits.Lease(start, "global")
	b.after(quota.Tick)
	b.Hear(b.now, b.answer())
	b.Leave(b.now)
	b.expect("leaving", "forget")
	if r := b.reports[len(b.reports)-1]; r.State != status.Gone || !r.Limits["global"].Last {
		t.Errorf("%+v", r)
	}
}
