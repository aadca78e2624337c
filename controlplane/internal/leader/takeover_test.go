package leader

import (
	"slices"
	"testing"
	"time"

	"apiproxy.internal/controlplane/internal/membership"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/status"
	"apiproxy.internal/shared/wire"
)

func parse(t *testing.T, text string) *config.Document {
	t.Helper()
	doc, _, err := config.Parse([]byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return doc
}

const upstreams = "providers: {up: {upstream: \"http://127.0.0.1:1\"}, other: {upstream: \"http://127.0.0.1:1\"}}\n"

// Whatever an earlier leader may have promised under a name is unknown until all whom it
// knew were heard or the longest lease has ended, whenever the name appears: the node
// "cut" goes on with its part.
func TestLimitsOfEarlierLeaders(t *testing.T) {
	const none = "rate_limit: {}\n" + upstreams
	old := []wire.Member{
		{Node: "cut", Incarnation: "1", State: status.Live, Address: "127.0.0.1:1"},
		{Node: "heard", Incarnation: "1", State: status.Live, Address: "127.0.0.1:1"},
	}
	for name, row := range map[string]struct {
		limit     string
		documents []string // one after the other, the limit is in the last one
		until     time.Duration
	}{
		"there from the beginning": {"global", []string{"rate_limit: {global: {rate: 100, hold: 30s}}\n" + upstreams}, 46 * time.Second},
		"put back":                 {"global", []string{none, "rate_limit: {global: {rate: 100, hold: 30s}}\n" + upstreams}, 46 * time.Second},
		"put back with another hold": {"global", []string{none,
			"rate_limit: {global: {rate: 100, on_disconnect: closed}}\n" + upstreams}, 46 * time.Second},
		"put back, then with another hold": {"global", []string{none,
			"rate_limit: {global: {rate: 100, hold: 30s}}\n" + upstreams,
			"rate_limit: {global: {rate: 100, on_disconnect: closed}}\n" + upstreams}, 46 * time.Second},
		"renamed there and back": {"per_provider/up", []string{
			"rate_limit: {per_provider: {other: {rate: 100, hold: 30s}}}\n" + upstreams,
			"rate_limit: {per_provider: {up: {rate: 100, hold: 30s}}}\n" + upstreams}, 46 * time.Second},
		"another provider with the old name": {"per_provider/up", []string{
			"rate_limit: {}\nproviders: {other: {upstream: \"http://127.0.0.1:1\"}}\n",
			"rate_limit: {per_provider: {up: {rate: 100, hold: 30s}}}\nproviders: {up: {upstream: \"http://127.0.0.1:2\"}}\n"}, 46 * time.Second},
		"a higher one is put back in place of a low one": {"global", []string{
			"rate_limit: {global: {rate: 1, burst: 1, hold: 30s}}\n" + upstreams,
			"rate_limit: {global: {rate: 100, hold: 30s}}\n" + upstreams}, 46 * time.Second},
	} {
		for _, end := range []string{"heard", "dead", "over"} {
			t.Run(name+", "+end, func(t *testing.T) {
				r := Restored{Epoch: 2, Members: old, Promises: Promises{}}
				r.Promises.Add(parse(t, "rate_limit: {global: {rate: 100, hold: 30s}, per_provider: {up: {rate: 100, hold: 30s}}}\n"+upstreams))
				s := &stage{t: t, now: time.Now(), answers: map[string][]wire.Answer{}, breakers: map[string]wire.BreakerEntry{}, stores: true}
				s.Leader = New(s.now, r, s)
				began := s.now
				revision := uint64(0)
				nodes := map[string]*quotaNode{"heard": {}} // which has never had the limit
				reports := func() {
					for id, n := range nodes {
						s.report(id, "1", func(r *wire.Report) {
							r.Revision = revision
							if n.name != "" {
								r.Limits = n.report(s, r.Nonce)
							}
						})
						n.hear(s.last(id))
					}
				}
				for _, text := range row.documents {
					revision++
					s.Configure(s.now, parse(t, text), status.Config{Revision: revision})
					s.pass(2*time.Second, reports)
				}
				nodes["heard"].name = row.limit // by now it runs the revision
				share := func(id string) float64 { return s.Shares(s.now)[id][row.limit].Rate }
				s.pass(3*time.Second, func() {
					reports()
					if share("heard") > 0 {
						t.Fatalf("%v/s are given away while the cut off node holds nobody knows what", share("heard"))
					}
				})
				switch end {
				case "heard":
					nodes["cut"] = &quotaNode{name: row.limit, got: quota.Sum{Rate: 64 * quota.PerSecond, Capacity: 10 * quota.Token}}
				case "dead":
					i := slices.IndexFunc(s.probes, func(p membership.Probe) bool { return p.Node == "cut" })
					s.Probed(s.now, s.probes[i], membership.NobodyHome, "")
				case "over":
					s.pass(row.until-s.now.Sub(began)-time.Second, func() {
						reports()
						if share("heard") > 0 {
							t.Fatalf("given away after %v", s.now.Sub(began))
						}
					})
				}
				s.pass(4*time.Second, func() {
					reports()
					if sum := share("heard") + share("cut"); sum > 100 {
						t.Fatalf("%v of 100 are out", sum)
					}
				})
				if share("heard") == 0 {
					t.Error("it is never given away")
				}
			})
		}
	}
}

// A node that is heard and has never been given anything of a limit, because it cannot
// run the revision that has it, keeps nobody else from it.
func TestWhoKnowsNothingOfALimitHoldsNothing(t *testing.T) {
	s := lead(t, Restored{Epoch: 2, Members: []wire.Member{
		{Node: "old", Incarnation: "1", State: status.Live}, {Node: "able", Incarnation: "1", State: status.Live}}})
	able := quotaNode{}
	s.pass(2*time.Second, func() {
		s.report("old", "1", func(r *wire.Report) { r.Revision = 6 })
		s.report("able", "1", func(r *wire.Report) { r.Limits = able.report(s, r.Nonce) })
		able.hear(s.last("able"))
	})
	if s.Shares(s.now)["able"][config.GlobalLimit].Rate == 0 {
		t.Error("the limit waits for a node that is heard")
	}
}

// A limit that there never was begins full, whoever is cut off.
func TestNewLimitsBeginFull(t *testing.T) {
	r := Restored{Epoch: 2, Promises: Promises{}, Members: []wire.Member{{Node: "cut", Incarnation: "1", State: status.Live}}}
	r.Promises.Add(parse(t, "rate_limit: {per_provider: {other: {rate: 100}}}\n"+upstreams))
	s := lead(t, r)
	s.join("a")
	global := s.limits[config.GlobalLimit].Status(s.clock(s.now))
	tokens := global.Level
	for _, a := range global.Accounts {
		tokens += int64(a.Granted.Tokens)
	}
	if tokens < 2000*quota.Token {
		t.Errorf("%d micro-tokens were there to be given", tokens)
	}
}

// A node is forgotten by all limits or by none: one that was cut off for longer than
// nodes that are gone are listed, and not for longer than the longest hold, is told of
// every limit when it is back.
func TestForgottenByAllLimitsOrNone(t *testing.T) {
	for _, row := range []struct {
		name string
		hold string
		kept bool
	}{
		{"while it may hold a part of one", "2h", true},
		{"when it holds nothing", "10m", false},
	} {
		s := lead(t, Restored{})
		s.Configure(s.now, parse(t, "rate_limit: {global: {rate: 1000, hold: 10m}, per_provider: {up: {rate: 1000, hold: "+row.hold+"}}}\n"+upstreams), status.Config{Revision: 8})
		limits := []*quotaNode{{}, {name: "per_provider/up"}}
		report := func() {
			s.report("a", "1", func(r *wire.Report) {
				r.Revision, r.Limits = 8, map[string]quota.Report{}
				for _, n := range limits {
					r.Limits[n.limit()] = n.report(s, r.Nonce)[n.limit()]
				}
			})
			for _, n := range limits {
				n.hear(s.last("a"))
			}
		}
		s.pass(3*time.Second, report)
		s.pass(membership.ForgetAfter+15*time.Second, nil)
		if got := s.state("a") != ""; got != row.kept {
			t.Errorf("%s: listed: %v", row.name, got)
		}
		for i, n := range limits { // it has lost what it had
			limits[i] = &quotaNode{name: n.name, seq: n.seq, last: n.last}
		}
		s.pass(3*time.Second, report)
		for name, share := range s.Shares(s.now)["a"] {
			if share.Rate == 0 {
				t.Errorf("%s: no share of %s", row.name, name)
			}
		}
		if n := len(s.Shares(s.now)["a"]); n != 2 {
			t.Errorf("%s: shares of %d limits", row.name, n)
		}
	}
}

// A node that may hold something by the promise of an earlier leader under a name that
// is not in force is not forgotten: the name may come back.
func TestNotForgottenWhileAnEarlierPromiseLasts(t *testing.T) {
	with := parse(t, "rate_limit: {global: {rate: 100, hold: 2h}}\n"+upstreams)
	without := parse(t, "rate_limit: {}\n"+upstreams)
	r := Restored{Epoch: 2, Promises: Promises{}, Members: []wire.Member{{Node: "cut", Incarnation: "1", State: status.Live}}}
	r.Promises.Add(with)
	s := &stage{t: t, now: time.Now(), answers: map[string][]wire.Answer{}, breakers: map[string]wire.BreakerEntry{}, stores: true}
	s.Leader = New(s.now, r, s)
	s.Configure(s.now, without, status.Config{Revision: 7})
	s.pass(membership.ForgetAfter+time.Minute, nil)
	if s.state("cut") == "" || slices.Contains(s.dropped, "cut") {
		t.Fatal("it is forgotten")
	}
	s.Configure(s.now, with, status.Config{Revision: 8})
	n := quotaNode{}
	s.pass(3*time.Second, func() {
		s.report("a", "1", func(r *wire.Report) { r.Revision, r.Limits = 8, n.report(s, r.Nonce) })
		n.hear(s.last("a"))
	})
	if got := s.Shares(s.now)["a"][config.GlobalLimit].Rate; got != 0 {
		t.Errorf("%v/s are given away", got)
	}
	s.pass(time.Hour, nil)
	if s.state("cut") != "" || !slices.Contains(s.dropped, "cut") {
		t.Error("it is never forgotten")
	}
}

// The first leader there is may have an empty store because that was lost. It gives
// nothing away before the nodes that can be heard have said what they hold, whoever
// comes first; and if they have obeyed others it leads again above those.
func TestFirstLeaderOnAnEmptiedStore(t *testing.T) {
	for name, row := range map[string]struct{ epoch, term uint64 }{
		"nodes of the same epoch": {1, 1<<32 + 7}, "nodes of a later epoch": {5, 5<<32 + 7},
	} {
		s := lead(t, Restored{})
		nodes := map[string]*quotaNode{"new": {}}
		epochs := map[string]uint64{}
		reports := func() {
			for id, n := range nodes {
				s.report(id, "1", func(r *wire.Report) { r.Epoch, r.Limits = epochs[id], n.report(s, r.Nonce) })
				if a := s.last(id); a.Epoch >= epochs[id] {
					epochs[id] = a.Epoch
					if q := a.Limits[config.GlobalLimit]; q.Term > n.last.Term {
						n.last = q // it keeps what it holds
					} else {
						n.hear(a)
					}
				}
			}
		}
		share := func(id string) float64 { return s.Shares(s.now)[id][config.GlobalLimit].Rate }
		s.pass(800*time.Millisecond, func() {
			reports()
			if share("new") > 0 {
				t.Fatalf("%s: %v/s are given away before the old ones are heard", name, share("new"))
			}
		})
		for _, id := range []string{"old1", "old2"} {
			nodes[id] = &quotaNode{last: quota.Answer{Term: row.term}, got: quota.Sum{Rate: 400 * quota.PerSecond, Capacity: 100 * quota.Token}}
			epochs[id] = row.epoch
		}
		s.pass(400*time.Millisecond, reports)
		if s.Outranked() != row.epoch {
			t.Fatalf("%s: outranked by %d", name, s.Outranked())
		}
		s.Again(s.now, Restored{Epoch: row.epoch + 1, Members: s.members})
		s.pass(3*time.Second, func() {
			reports()
			if sum := share("new") + share("old1") + share("old2"); sum > 1000 || nodes["old1"].last.Drop {
				t.Fatalf("%s: %v of 1000 are out", name, sum)
			}
		})
		if share("old1") == 0 || share("old2") == 0 {
			t.Errorf("%s: the old ones hold %v and %v", name, share("old1"), share("old2"))
		}
	}
}

// Members without an epoch: the configuration's bucket alone was lost.
func TestEpochLost(t *testing.T) {
	s := lead(t, Restored{Epoch: 1, Members: []wire.Member{{Node: "a", Incarnation: "1", State: status.Live}}})
	n := quotaNode{}
	s.pass(10*time.Second, func() {
		s.report("b", "1", func(r *wire.Report) { r.Limits = n.report(s, r.Nonce) })
		n.hear(s.last("b"))
	})
	if got := s.Shares(s.now)["b"][config.GlobalLimit].Rate; got != 0 {
		t.Errorf("%v/s are given away while the other node may hold everything", got)
	}
}
