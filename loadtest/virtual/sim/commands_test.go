package sim

import (
	"math/rand/v2"
	"testing"
	"time"

	"apiproxy.internal/shared/wire"
)

// command pauses an account for a time, without an end if that is negative, or resumes it.
func command(name string, ttl time.Duration) func(*World) {
	return func(w *World) {
		l := w.newest()
		w.handle(&l.process, func() {
			switch {
			case !w.leads(l):
			case ttl == 0:
				l.core.Open(l.time(), name, "operator", "")
			case ttl < 0:
				l.core.Close(l.time(), name, time.Time{}, "operator", "")
			default:
				l.core.Close(l.time(), name, l.time().Add(ttl), "operator", "")
			}
		})
	}
}

// Whatever operators command during faults, and even if the stored commands are replaced by
// older ones, all nodes end up doing what the leader shows.
func TestRandomFaultsWithCommands(t *testing.T) {
	skipUnderRace(t)
	names, outcomes := []string{"account/a", "account/a/b", "account/c"}, map[bool]int{}
	for seed := range randomRuns(90) {
		c, r := Random(seed), rand.New(rand.NewPCG(seed, 9))
		if c.Calm <= Start {
			continue
		}
		add := func(at int64, do func(*World)) { c.Faults = append(c.Faults, Fault{at, do}) }
		for range 12 {
			add(Start+r.Int64N(c.Calm-Start), command(names[r.IntN(3)], []time.Duration{0, -1, time.Second, 1000 * time.Hour}[r.IntN(4)]))
		}
		if seed%2 == 0 {
			var backup wire.StoredClosures
			add(Start+r.Int64N(c.Calm-Start), func(w *World) { backup = w.store.closures })
			add(c.Calm-1, func(w *World) { KillLeader(w); w.store.closures = backup })
		}
		add(Start+c.Length-second, func(w *World) {
			l := w.newest()
			for _, name := range names {
				_, shown := l.core.Closed(l.time())[name]
				outcomes[shown]++
				for _, n := range w.nodes {
					if n.up && shown != (n.member.Closures.Get(name).Left(n.look()) > 0) {
						t.Errorf("seed %d: the leader shows %s as paused: %t, and %s disagrees", seed, name, shown, n.id)
					}
				}
			}
		})
		if r := Run(c); r.First != "" {
			t.Errorf("seed %d: %s", seed, r.First)
		}
	}
	if outcomes[true] == 0 || outcomes[false] == 0 {
		t.Errorf("the runs say nothing: %v", outcomes)
	}
}
