package sim

import (
	"testing"

	"apiproxy.internal/shared/quota"
)

func TestCallersCompete(t *testing.T) {
	t.Parallel()
	bucket := quota.Params{Num: 100, Den: 1, Burst: 100}
	limits := map[string]struct {
		Config
		used float64 // at least, in per cent
	}{
		"bucket":  {Config{Params: bucket, Length: 9 * second, From: second}, 97},
		"thin":    {Config{Params: quota.Params{Num: 100, Den: 1, Burst: 10}, Length: 9 * second, From: second}, 97},
		"waiting": {Config{Params: bucket, MaxWait: 300 * ms, Length: 9 * second, From: second}, 97},
		"units":   {Config{Window: &Window{Limit: 2000, Per: second, Shape: "bucket", Costs: []int64{10, 20, 30}}, Length: 9 * second, From: second}, 97},
		// The margin of a sliding window costs 2.5 %, and its reserve stays unused.
		"sliding": {Config{Window: &Window{Limit: 100, Per: second, Shape: "rolling", Costs: []int64{1}}, Length: 10 * second, From: 2 * second}, 94},
		"period":  {Config{Window: &Window{Limit: 400, Per: 4 * second, Shape: "period", Costs: []int64{1}}, Length: 14 * second, From: 6 * second}, 97},
		"no leader": {Config{Params: bucket, Length: 12 * second, From: 5 * second,
			Faults: []Fault{{At: Start + 2*second, Do: KillLeader}}}, 90},
	}
	served := func(s []Served) float64 { return 100 * float64(s[1].Admitted) / float64(s[1].Offered) }
	part := func(s []Served) float64 { return 100 * float64(s[1].Admitted) / float64(s[0].Admitted+s[1].Admitted) }
	mixes := map[string]struct {
		callers     []Caller
		measure     func([]Served) float64
		least, most float64
		led         bool // callers at different nodes need a leader
	}{
		"priority":        {[]Caller{{Rank: -1, Weight: 10}, {Rank: 1, Weight: 0.2}}, served, 99, 100, false},
		"priority apart":  {[]Caller{{Rank: -1, Weight: 10, Node: 1}, {Rank: 1, Weight: 0.2, Node: 2}}, served, 99, 100, true},
		"small and equal": {[]Caller{{Weight: 4}, {Weight: 0.2, Node: 2}}, served, 97, 100, true},
		"both greedy":     {[]Caller{{Weight: 4}, {Weight: 2, Node: 2}}, part, 45, 55, true},
		"high is greedy":  {[]Caller{{Rank: -1, Weight: 3}, {Rank: 1, Weight: 2, Node: 2}}, part, 98, 100, true},
		"high has ended":  {[]Caller{{Rank: 1, Weight: 3, To: second / 2}, {Rank: -1, Weight: 2}}, part, 100, 100, false},
	}
	for limit, l := range limits {
		for mix, m := range mixes {
			if m.led && l.Faults != nil {
				continue
			}
			t.Run(limit+"/"+mix, func(t *testing.T) {
				t.Parallel()
				c := l.Config
				c.Nodes, c.Load, c.Seed, c.DelayMin, c.DelayMax = 3, "uniform", 1, ms/5, ms
				c.Callers, c.From, c.To = m.callers, Start+c.From, Start+c.Length
				for _, x := range m.callers {
					c.Demand += x.Weight
				}
				w := New(c)
				r := w.Run()
				if r.First != "" {
					t.Fatal(r.First)
				}
				if used := max(r.During, r.Period); used < l.used {
					t.Errorf("%.1f %% of the limit is used, want %v", used, l.used)
				}
				least := m.least
				if limit == "period" && mix == "high is greedy" { // At most nine tenths of a period are kept for one caller.
					least = 90
				}
				if got := m.measure(w.Served()); got < least || got > m.most {
					t.Errorf("the second caller has %.1f %%, want %v to %v: %+v", got, least, m.most, w.Served())
				}
			})
		}
	}
}

func TestCallersBelowTheLimitAreServed(t *testing.T) {
	t.Parallel()
	for _, load := range []string{"uniform", "burst", "flap"} {
		w := New(Config{
			Nodes: 3, Params: quota.Params{Num: 100, Den: 1, Burst: 200}, Demand: 0.7, Load: load, Length: 10 * second,
			DelayMin: ms / 5, DelayMax: ms, Seed: 1, Callers: []Caller{{Rank: -1, Weight: 9}, {Rank: 1, Weight: 1}},
		})
		if r := w.Run(); r.Offered == 0 || r.Admitted != r.Offered {
			t.Errorf("%s: %d of %d are served", load, r.Admitted, r.Offered)
		}
	}
}
