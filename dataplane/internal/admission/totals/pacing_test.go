package totals

import (
	"encoding/json"
	"flag"
	"fmt"
	"testing"
	"time"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/quota/lease"
)

var allScenes = flag.Bool("all-scenes", false, "also play the fifth days of the pacing scenes, and restarts")

// pacedNode is a standalone node's window of a day, on a clock that the test sets.
type pacedNode struct {
	t       *testing.T
	window  config.Window
	elapsed time.Duration
	disk    Records
	totals  *Totals
	part    *lease.Window
}

func newPacedNode(t *testing.T, limit int) *pacedNode {
	doc, _, err := config.Parse(fmt.Appendf(nil, `
plans: {p: {windows: {day: {limit: %d, per: day}}}}
providers: {a: {upstream: 'http://127.0.0.1:1', plan: p, stretch_ttl: {auto: true, max_age: %dm}}}`, limit, maxAge))
	if err != nil {
		t.Fatal(err)
	}
	n := &pacedNode{t: t, window: doc.Windows()[0]}
	n.restart()
	return n
}

func (n *pacedNode) now() int64 { return int64(n.elapsed) }

// restart stops the process, if there is one, and starts the next from the stored records.
func (n *pacedNode) restart() {
	if n.totals != nil {
		n.totals.Close()
	}
	stored, err := json.Marshal(n.disk)
	if err != nil {
		n.t.Fatal(err)
	}
	var saved Records
	err = json.Unmarshal(stored, &saved)
	if err != nil {
		n.t.Fatal(err)
	}
	midnight := time.Date(2026, time.December, 10, 0, 0, 0, 0, time.UTC)
	n.totals = New(Options{
		Clock: n.now, Time: func() time.Time { return midnight.Add(n.elapsed) }, Process: n.elapsed.String(), Saved: saved,
		Save: func(r Records) error { n.disk = r; return nil },
	})
	n.part = lease.NewPeriodWindow(n.totals.Period(n.now(), n.window))
}

// tick does what Totals.Run does in each second.
func (n *pacedNode) tick() {
	n.elapsed += time.Second
	n.totals.provide()
}

// pay reports whether the window has paid for a request.
func (n *pacedNode) pay() bool {
	_, decision := n.part.Take(n.now(), int64(config.Unit))
	if decision.OK {
		return true
	}
	ask := n.part.Queue(n.now(), int64(config.Unit), decision, lease.Turn{Arrived: n.now()})
	if ask == nil {
		return false
	}
	n.totals.provide()
	ask.Poll(n.now())
	return ask.End().OK
}

// day is the outcome of a day.
type day struct {
	served, refused int
	polls, ages     int // ages is the sum of the served ages, in minutes
}

func (d day) meanAge() float64 { return float64(d.ages) / float64(d.served) }

// play sends traffic through a cache before the window. The node restarts every so many minutes; 0 = never.
func play(t *testing.T, traffic []minute, limit, restartEvery int) []day {
	const latency = 10 * time.Millisecond // A response is stored that long after its request.
	n, days := newPacedNode(t, limit), make([]day, len(traffic)/dayMinutes)
	var bought [mostKeys]int
	for k := range bought {
		bought[k] = -dayMinutes
	}
	for m, x := range traffic {
		n.elapsed = time.Duration(m) * time.Minute
		if restartEvery > 0 && m%restartEvery == restartEvery/2 {
			n.restart()
		}
		n.tick()
		d, allowed := &days[m/dayMinutes], n.part.Pressure().Age(maxAge*time.Minute)
		for k := range bought {
			if x.polled&(1<<k) == 0 {
				continue
			}
			age := m - bought[k]
			switch {
			case time.Duration(age)*time.Minute-latency < allowed:
				n.part.Save(int64(config.Unit))
			case n.pay():
				bought[k], age = m, 0
			case age > maxAge:
				d.refused++
				continue
			}
			d.served, d.polls, d.ages = d.served+1, d.polls+1, d.ages+age
		}
		for range x.unique {
			if n.pay() {
				d.served++
			} else {
				d.refused++
			}
		}
		if x != (minute{}) {
			n.tick() // The ledger hears of the spending.
		}
	}
	return days
}

// group sums the days of scenes.
type group struct {
	days, withRefusals int
	ages               float64
}

func (g *group) add(d day) {
	g.days++
	g.withRefusals += min(d.refused, 1)
	g.ages += d.meanAge()
}

func (g *group) meanAge() float64 { return g.ages / float64(g.days) }

func (g *group) String() string {
	return fmt.Sprintf("refusals on %d of %d days, mean age %.2f min", g.withRefusals, g.days, g.meanAge())
}

// playScenes returns the first and the fifth days by load. Without -all-scenes it leaves out the fifth days.
func playScenes(t *testing.T, shapes []shape, restartEvery int) (first, fifth [heavy + 1]group) {
	for _, s := range scenes(shapes) {
		if *allScenes {
			days := play(t, s.traffic, s.limit, restartEvery)
			first[s.load].add(days[0])
			fifth[s.load].add(days[4])
		} else {
			first[s.load].add(play(t, s.traffic[:dayMinutes], s.limit, restartEvery)[0])
		}
	}
	for l, name := range []string{"fits", "light", "heavy"} {
		t.Logf("%s: first day: %v", name, &first[l])
		if *allScenes {
			t.Logf("%s: fifth day: %v", name, &fifth[l])
		}
	}
	return first, fifth
}

func TestPacedDays(t *testing.T) {
	if testing.Short() {
		t.Skip("plays many whole days")
	}
	for _, c := range []struct {
		name         string
		shapes       []shape
		restartEvery int
		// These are the most heavy days with refusals.
		first, fifth int
	}{
		{"tuned", tunedShapes, 0, 22, 6},
		{"hourly restarts", tunedShapes, 60, 22, 6},
		{"other", otherShapes, 0, 27, 7},
	} {
		if c.restartEvery > 0 && !*allScenes { // A skipped subtest would make .ci/bare run the whole test again.
			continue
		}
		t.Run(c.name, func(t *testing.T) {
			first, fifth := playScenes(t, c.shapes, c.restartEvery)
			if first[fits].withRefusals+first[light].withRefusals+fifth[fits].withRefusals+fifth[light].withRefusals > 0 {
				t.Error("refusals although max_age needs at most 55 % of the quota")
			}
			if first[heavy].withRefusals > c.first || fifth[heavy].withRefusals > c.fifth {
				t.Errorf("want refusals on at most %d heavy first days and %d fifth days", c.first, c.fifth)
			}
			if first[fits].meanAge() >= 1 {
				t.Error("want a mean age under a minute on first days that fit")
			}
		})
	}
}

func TestDataIsSoonFreshAfterBurst(t *testing.T) {
	for _, c := range []struct{ limit, unique, polls, burst, hour, minutes int }{
		{2000, 1200, 288, 120, 1, 1},
		{2000, 1200, 288, 200, 8, 1},
		{2000, 1400, 144, 150, 1, 1},
		{2000, 800, 288, 200, 1, 1},
		// These had no part in the choice of the constants.
		{300, 150, 72, 25, 2, 1},
		{2000, 1100, 288, 250, 3, 90},
		{10_000, 6000, 720, 900, 5, 20},
		{1000, 500, 144, 200, 14, 5},
	} {
		got := play(t, dayWithBurst(c.unique, c.polls, c.burst, c.hour, c.minutes), c.limit, 0)[0]
		age := float64(got.ages) / float64(got.polls)
		t.Logf("%+v: mean age %.1f min", c, age)
		if got.refused > 0 || age > 4 {
			t.Errorf("%+v: %d refusals; want none, and a mean age of at most 4 min", c, got.refused)
		}
	}
}
