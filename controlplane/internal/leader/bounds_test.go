package leader

import (
	"testing"
	"time"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/status"
	"apiproxy.internal/shared/wire"
)

// admitted stores the node's entry, then the bound that its first reports call for.
func (b *bench) admitted() {
	b.stored()
	b.report(status.Live)
	b.stored()
}

func reporter(s *stage, id string, n *quotaNode) func() {
	return func() {
		s.report(id, "1", func(r *wire.Report) { r.Limits = n.report(s, r.Nonce) })
		n.hear(s.last(id))
	}
}

func TestBoundIsStoredBeforeItIsPromised(t *testing.T) {
	s, n := lead(t, Restored{}), &quotaNode{}
	report := reporter(s, "a", n)
	want := func(when string, rate float64, lease time.Duration) {
		t.Helper()
		if got := s.Shares(s.now)["a"][config.GlobalLimit].Rate; got != rate || n.last.Lease != int64(lease) {
			t.Fatalf("%s: %v/s for %v, want %v/s for %v", when, got, time.Duration(n.last.Lease), rate, lease)
		}
	}
	configure := func(revision uint64, limit string) {
		s.Configure(s.now, parse(t, "rate_limit: {global: "+limit+"}\n"+upstreams), status.Config{Revision: revision})
	}
	configure(8, "{rate: 2, burst: 2, hold: 1m}")
	s.pass(30*time.Second, report)
	writes := len(s.members)
	s.pass(time.Minute, report)
	if len(s.members) != writes {
		t.Errorf("%d writes under steady load", len(s.members)-writes)
	}

	s.stores = false
	configure(9, "{rate: 4, burst: 2, hold: 1h}")
	s.pass(3*time.Second, report)
	want("not stored", 2, time.Minute)

	before := s.Moment(s.now)
	s.now = s.now.Add(time.Second)
	s.MemberStored(s.now, s.members[len(s.members)-1])
	s.Confirmed(before, s.now)
	report()
	want("stored, perhaps after the next leader read the list", 2, time.Minute)

	s.pass(time.Second, report)
	want("stored and confirmed", 4, time.Hour)
}

func TestWithheldAfterATakeover(t *testing.T) {
	stored := &wire.Bounds{Limits: map[string]wire.Bound{config.GlobalLimit: {Rate: 250 * quota.PerSecond, Usual: quota.Token, Hold: int64(time.Hour)}}}
	for name, row := range map[string]struct {
		bounds         *wire.Bounds
		lost           bool
		ratio, seconds float64
	}{
		"a stored bound":        {stored, false, 0.25, 3599},
		"an outdated store":     {stored, true, 1, 3599},
		"an entry of a release": {nil, false, 1, 86482},
	} {
		s := lead(t, Restored{Epoch: 2, Lost: row.lost, Members: []wire.Member{{Node: "cut", Incarnation: "1", State: status.Live, Bounds: row.bounds}}})
		s.pass(16*time.Second, nil)
		if got := s.Status(s.now).Withheld; len(got) != 2 || got[0].Ratio != 1 {
			t.Errorf("%s: while the old leader may lend: %+v", name, got)
		}
		s.pass(4*time.Second, nil)
		want := status.Withheld{Node: "cut", Limit: config.GlobalLimit, Rate: 1000 * row.ratio, Ratio: row.ratio, EndsInSeconds: row.seconds}
		if got := s.Status(s.now).Withheld; len(got) == 0 || got[0] != want {
			t.Errorf("%s: %+v, want %+v", name, got, want)
		}
		if err := s.Confirm(s.now, "cut"); err != nil {
			t.Fatal(err)
		}
		s.pass(time.Second, nil)
		if got, _ := s.LimitStatus(s.now, config.GlobalLimit); got.Pool.Rate != 1000*quota.PerSecond || s.Status(s.now).Withheld != nil {
			t.Errorf("%s: after the node was forgotten: %+v", name, got)
		}
	}
}

func TestNoLeaseWhileStoredAsSilent(t *testing.T) {
	s := lead(t, Restored{})
	report := reporter(s, "a", &quotaNode{})
	s.pass(3*time.Second, report)
	s.pass(12*time.Second, nil)
	if b := s.members[len(s.members)-1].Bounds; !b.Silent {
		t.Fatalf("stored: %+v", b)
	}
	leases := 0
	count := func() {
		report()
		leases += len(s.last("a").Limits)
	}
	s.stores = false
	s.pass(3*time.Second, count)
	if leases > 0 {
		t.Error("the lease was renewed")
	}
	s.stores = true
	s.pass(time.Second, count)
	if leases == 0 {
		t.Error("no lease after the node's return was stored")
	}
}
