package accuracy

import (
	"math"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/shared/config"
)

const ms = int64(time.Millisecond)

func arrivals(millis ...int64) (requests []request) {
	for _, at := range millis {
		requests = append(requests, request{at: at * ms})
	}
	return requests
}

func TestIdealWindows(t *testing.T) {
	for _, c := range []struct {
		shape string
		limit float64
		wait  time.Duration
		at    []int64
		want  []int64 // milliseconds; -1 = refused
	}{
		{config.ShapeRolling, 2, 0, []int64{500, 900, 1000, 1499, 1500, 1600, 1900}, []int64{500, 900, -1, -1, 1500, -1, 1900}},
		{config.ShapeRolling, 2, sec, []int64{0, 0, 0, 0, 0, 999, 1000}, []int64{0, 0, 1000, 1000, -1, -1, 2000}},
		{config.ShapePeriod, 2, 0, []int64{500, 900, 999, 1000, 1000, 1000}, []int64{500, 900, -1, 1000, 1000, -1}},
		{config.ShapePeriod, 2, sec / 2, []int64{0, 0, 499, 500, 600, 700, 1500}, []int64{0, 0, -1, 1000, 1000, -1, 2000}},
		{config.ShapeBucket, 2, 0, []int64{0, 0, 0, 499, 500, 9000, 9000, 9000}, []int64{0, 0, -1, -1, 500, 9000, 9000, -1}},
		{config.ShapeBucket, 2, sec, []int64{0, 0, 0, 0, 0, 500}, []int64{0, 0, 500, 1000, -1, 1500}},
		{config.ShapeBucket, 2.5, sec, []int64{0, 0, 0, 0}, []int64{0, 0, 200, 600}},
		{config.ShapeRolling, 0, sec, []int64{0}, []int64{-1}},
	} {
		got := window{c.shape, c.limit, sec}.serve(arrivals(c.at...), c.wait)
		for i := range got {
			if got[i] > 0 {
				got[i] /= ms
			}
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s of %g, wait %v: %v, want %v", c.shape, c.limit, c.wait, got, c.want)
		}
	}
}

// fits checks every span of sorted stamps against the definition of the shape.
func fits(w window, stamps []int64) bool {
	per := int64(w.per)
	for i, a := range stamps {
		for j, b := range stamps[i:] {
			most := w.limit
			switch {
			case w.shape == config.ShapeBucket:
				most += w.rate()*float64(b-a)/1e9 + 1e-6
			case w.shape == config.ShapeRolling && b-a >= per, w.shape == config.ShapePeriod && a/per != b/per:
				continue
			}
			if float64(j+1) > most {
				return false
			}
		}
	}
	return true
}

// An ideal is never over, admits nothing later than it must, and refuses only what cannot fit.
func TestIdealWindowsAreTight(t *testing.T) {
	for seed := range uint64(90) {
		random := rand.New(rand.NewPCG(seed, 0))
		w := window{[]string{config.ShapeRolling, config.ShapePeriod, config.ShapeBucket}[seed%3], float64(1 + random.IntN(6)), sec}
		wait := time.Duration(random.IntN(3)) * 700 * time.Millisecond
		requests, at := make([]request, 40), time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC).UnixNano()
		for i := range requests {
			at += int64(random.ExpFloat64() / (1.5 * w.rate()) * 1e9)
			requests[i].at = at
		}
		var admitted []int64
		fitsAt := func(at int64) bool {
			return (len(admitted) == 0 || at >= admitted[len(admitted)-1]) && fits(w, append(slices.Clone(admitted), at))
		}
		for i, turn := range w.serve(requests, wait) {
			arrived, deadline := requests[i].at, requests[i].at+int64(wait)
			if turn < 0 {
				if fitsAt(deadline) {
					t.Fatalf("seed %d: request %d was refused although it fits", seed, i)
				}
				continue
			}
			if turn < arrived || turn > deadline || !fitsAt(turn) || (turn-ms >= arrived && fitsAt(turn-ms)) {
				t.Fatalf("seed %d: request %d waits %v, which is not its first turn", seed, i, time.Duration(turn-arrived))
			}
			admitted = append(admitted, turn)
		}
	}
}

func TestFixedSplit(t *testing.T) {
	for _, c := range []struct {
		shape      string
		node, want int
		wait       time.Duration
		from       int64
	}{
		{config.ShapeRolling, 0, 4, 0, 0},
		{config.ShapeRolling, 2, 3, 0, 0},
		{config.ShapeRolling, 2, 6, sec, 0},
		{config.ShapePeriod, 1, 3, 0, 0},
		{config.ShapeBucket, 0, 3, 0, 0},
		{config.ShapeBucket, 0, 10, 2 * sec, 0},
		{config.ShapeRolling, 0, 1, 0, 3 * ms}, // the first three use the share and are not counted
	} {
		requests := arrivals(0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11)
		for i := range requests {
			requests[i].node = c.node
		}
		if got := (window{c.shape, 10, sec}).servedSplit(requests, c.wait, c.from, 3); got != c.want {
			t.Errorf("%+v: %d served", c, got)
		}
	}
}

func TestFrozenNodeIsNotInTheIdeal(t *testing.T) {
	requests := make([]request, 9000)
	for i := range requests {
		requests[i].at = int64(i) * ms
	}
	limit := Limit{300, 300}
	all, others := ideal(requests, []limitAt{{limit, 0}}), ideal(requests, withoutOne(limit, 3, 3000*ms, 5000*ms))
	if lost := len(all) - len(others); lost < 199 || lost > 201 {
		t.Errorf("%d fewer, want a third of the rate for 2 s", lost)
	}
}

func planRunOf(t *testing.T, plan, id string) *planRun {
	o := Full().Plans
	o.Names, o.Rows, o.Nodes = []string{plan}, []string{id}, []int{3}
	runs, err := o.choose()
	if err != nil {
		t.Fatal(err)
	}
	return runs[0]
}

func TestPlanTargets(t *testing.T) {
	for _, c := range []struct {
		id     string
		row    Row
		target string
		missed bool
	}{
		{"double", Row{Offered: 200, Ideal: 100, Admitted: 95}, "95 % of the ideal", false},
		{"double", Row{Offered: 200, Ideal: 100, Admitted: 94}, "95 % of the ideal", true},
		{"double", Row{Offered: 200, Ideal: 100, Admitted: 100, Slowest: 4}, "95 % of the ideal", true},
		{"half-wait", Row{Offered: 1000, Ideal: 996, Admitted: 994}, "99.5 % served", true},
		{"half-wait", Row{Offered: 1000, Ideal: 990, Admitted: 986}, "serves only 99.0 %", false},
		{"killed", Row{Offered: 100, Ideal: 100, Split: 98, Admitted: 96}, "97 % served", true},
		{"killed", Row{Offered: 100, Ideal: 100, Split: 96, Admitted: 96}, "fixed split, which", false},
		{"killed-split", Row{Offered: 100, Ideal: 100, Split: 80, Admitted: 76}, "95 % of the fixed split", false},
		{"killed-hold", Row{}, "97 % served", true},
		{"restart", Row{Offered: 1000, Ideal: 1000, Admitted: 999}, "100 % served", true},
		{"burst-one", Row{Offered: 200, Ideal: 192, Admitted: 190}, "99 % of the ideal", true},
		{"queue-one", Row{Offered: 500, Ideal: 500, Admitted: 500, Slowest: 4.4}, "within 4.4 s", false},
		{"queue-one", Row{Offered: 500, Ideal: 500, Admitted: 500, Slowest: 4.41}, "within 4.4 s", true},
	} {
		c.row.Part = "plans"
		planRows[slices.Index(PlanRows(), c.id)].promise(&c.row)
		var out strings.Builder
		if err := WriteMarkdown(&out, []Row{c.row}); err != nil {
			t.Fatal(err)
		}
		if !strings.Contains(out.String(), c.target) || strings.Contains(out.String(), "**missed**") != c.missed {
			t.Errorf("%s, %d served: want %q, missed %v, in\n%s", c.id, c.row.Admitted, c.target, c.missed, out.String())
		}
	}
}

// The control: the provider of each plan sees one request too many, and has the plan's figures.
func TestPlansSeeOverAdmission(t *testing.T) {
	for _, p := range shippedPlans {
		r := planRunOf(t, p.name, "half")
		if err := r.startProvider(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(r.server.Close)
		send := func(stamp int64) {
			method, target := "GET", p.base+p.call.target
			switch p.name {
			case "alchemy-free":
				method, target = "POST", "/v2/"+r.key()
			case "etherscan-free":
				target += "&apikey=" + r.key()
			}
			req := httptest.NewRequest(method, "/"+p.provider.String()+strings.ReplaceAll(target, "{n}", "1"), strings.NewReader(p.call.body))
			req.SetBasicAuth(r.key(), "")
			req.Header.Set("X-Cg-Demo-Api-Key", r.key())
			req.Header.Set("X-Proxy-Admitted-At", strconv.FormatInt(stamp, 10))
			w := httptest.NewRecorder()
			r.server.Handler().ServeHTTP(w, req)
			if w.Code != http.StatusOK {
				t.Fatalf("%s: %d %s", p.name, w.Code, w.Body)
			}
		}
		stamp, fit := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC).UnixNano(), int(p.short.limit)
		for range fit {
			send(stamp)
		}
		if over := r.over(true); over != 0 {
			t.Errorf("%s: %g over at the limit", p.name, over)
		}
		limits := map[int]bool{}
		for _, u := range r.server.Usage(true)[0].Windows {
			limits[int(u.Limit*config.Units(fit)/u.Used)] = true
		}
		if !limits[fit] || !limits[int(p.long.limit)] {
			t.Errorf("%s: the tier pays for %v requests", p.name, limits)
		}
		send(stamp)
		if over, want := r.over(true), float64(fit+1)-p.short.limit; math.Abs(over-want) > 0.01 {
			t.Errorf("%s: %g over, want %g", p.name, over, want)
		}
	}
}

func TestChoosingPlanRows(t *testing.T) {
	runs, err := Full().Plans.choose()
	if err != nil {
		t.Fatal(err)
	}
	sizes := map[string][]int{}
	for _, r := range runs {
		sizes[r.account()] = append(sizes[r.account()], r.nodes)
		if r.only == nil && r.plan.short.rate()*longestPlanLength.Seconds()+r.plan.short.limit >= r.plan.long.limit {
			t.Errorf("%s: the long window can run out", r.account())
		}
	}
	for account, want := range map[string][]int{"zerion-developer-killed": {1, 3}, "coingecko-demo-killed": {1, 3, 10}, "etherscan-free-half": {1, 3}, "request-limit-queue-spread": {3, 10}} {
		if !slices.Equal(sizes[account], want) {
			t.Errorf("%s on %v nodes, want %v", account, sizes[account], want)
		}
	}
	for want, change := range map[string]func(*PlanOptions){
		`no "zerion"`: func(o *PlanOptions) { o.Names = []string{"zerion"} },
		`no "kill"`:   func(o *PlanOptions) { o.Rows = []string{"kill"} },
		"length":      func(o *PlanOptions) { o.Length = time.Hour },
		"hold":        func(o *PlanOptions) { o.Hold = 0 },
		"one node":    func(o *PlanOptions) { o.Nodes = []int{0} },
		"upgrade":     func(o *PlanOptions) { o.UpgradeTo = t.TempDir() },
		"no row":      func(o *PlanOptions) { o.Names, o.Nodes = []string{"etherscan-free"}, []int{10} },
	} {
		o := Full().Plans
		change(&o)
		if _, err := o.choose(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}
