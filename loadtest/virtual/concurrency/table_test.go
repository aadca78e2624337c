package concurrency

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
)

var wholeTable = flag.Bool("table", false, "measure every cell of the table in docs/reference/performance.md")

const (
	lostAfter = "cluster: {lost_after: 20s}\n"
	// Each request of the table takes so long, and may wait so long.
	tableTakes, tableWait = 100 * time.Millisecond, 2 * time.Second
)

// scene is a row of the table.
type scene struct {
	name     string
	load     float64 // as a part of the limit
	settings string
	fault    func(s *site) // comes after a second of load
	route    func(r *rand.Rand, at time.Duration, nodes int) int
	least    float64 // percent served by three nodes with a limit of 4
}

func evenly(r *rand.Rand, _ time.Duration, nodes int) int  { return r.IntN(nodes) }
func skewed(r *rand.Rand, _ time.Duration, nodes int) int  { return r.IntN(nodes) * (r.IntN(5) / 4) }
func moving(_ *rand.Rand, at time.Duration, nodes int) int { return int(at/time.Second) % nodes }

// toSurvivors leaves out the first node from the fault on.
func toSurvivors(r *rand.Rand, at time.Duration, nodes int) int {
	if at < time.Second {
		return r.IntN(nodes)
	}
	return 1 + r.IntN(nodes-1)
}

func TestTable(t *testing.T) {
	e2e.Slow(t)
	vanish := (*site).vanishWithAShare
	crashController := func(s *site) { s.CrashController() }
	fleets, limits := []int{3}, []int{4}
	if *wholeTable {
		fleets, limits = []int{1, 3, 10}, []int{1, 4, 100}
	}
	for _, row := range []scene{
		{"even", 1.5, "", nil, evenly, 95},
		{"skewed", 1.5, "", nil, skewed, 95},
		{"moving", 1.5, "", nil, moving, 95},
		{"calm", 0.7, "", nil, evenly, 99},
		{"node killed", 0.7, "", func(s *site) { s.CrashNode(0) }, toSurvivors, 98},
		{"node vanishes", 0.7, "", vanish, toSurvivors, 65},
		{"node vanishes, lost_after", 0.7, lostAfter, vanish, toSurvivors, 85},
		{"controller far", 0.7, "", func(s *site) { s.delay(600 * time.Millisecond) }, evenly, 90},
		{"controller killed", 0.7, "", crashController, evenly, 30},
		{"controller killed, lost_after", 0.7, lostAfter, crashController, evenly, 95},
	} {
		for _, nodes := range fleets {
			if nodes == 1 && row.name[:4] == "node" {
				continue
			}
			for _, most := range limits {
				e2e.RunVirtual(t, fmt.Sprintf("%s/%d nodes/limit %d", row.name, nodes, most), func(t *testing.T) { row.measure(t, nodes, most) })
			}
		}
	}
}

func (s *site) delay(roundTrip time.Duration) {
	for i := range s.Nodes {
		s.Link(i).Delay(roundTrip / 2)
	}
}

// vanishWithAShare waits until the first node has a request open. Without one, it might take nothing along.
func (s *site) vanishWithAShare() {
	response, err := s.Client.Transport.RoundTrip(httptest.NewRequestWithContext(s.t.Context(), http.MethodGet, s.url(0, "stream", tableTakes), http.NoBody))
	if err != nil {
		s.t.Error(err)
		return
	}
	defer response.Body.Close()
	s.VanishNode(0)
}

// tally sums the served requests.
type tally struct {
	served int
	waited time.Duration
}

func (y *tally) add(waited time.Duration) { y.served, y.waited = y.served+1, y.waited+waited }
func (y *tally) meanWait() time.Duration  { return y.waited / time.Duration(max(y.served, 1)) }

// measure compares the cluster with one central queue that gets the same arrivals.
func (row scene) measure(t *testing.T, nodes, most int) {
	s := start(t, nodes, fmt.Sprintf("max_concurrent: %d, max_wait: %s, cache_mode: 'off'", most, tableWait), unlimited+row.settings)
	s.delay(time.Millisecond)
	length := time.Minute
	if most == 100 {
		length = 10 * time.Second
	}
	var load sync.WaitGroup
	if row.fault != nil {
		load.Go(func() {
			time.Sleep(time.Second) // virtual
			row.fault(s)
		})
	}
	var got, ideal tally
	r, began, freeAt := rand.New(rand.NewPCG(1, 2)), time.Now(), make([]time.Duration, most)
	for at := time.Duration(0); at < length; at = time.Since(began) {
		// The queue that is left at the end would distort a short run.
		counts := func(turn time.Duration) bool { return turn >= time.Second && turn < length }
		if turn := max(at, freeAt[0]); turn-at <= tableWait {
			freeAt[0] = turn + tableTakes
			slices.Sort(freeAt)
			if counts(turn) {
				ideal.add(turn - at)
			}
		}
		url := s.url(row.route(r, at, nodes), "x", tableTakes)
		load.Go(func() {
			if s.get(url, 5*time.Second, "") == http.StatusOK && counts(time.Since(began)-tableTakes) {
				s.mu.Lock()
				defer s.mu.Unlock()
				got.add(time.Since(began) - at - tableTakes)
			}
		})
		time.Sleep(time.Duration(r.ExpFloat64() * float64(tableTakes) / row.load / float64(most))) // virtual
	}
	load.Wait()
	percent, peak, bound := 100*float64(got.served)/float64(ideal.served), s.takePeak(), most
	t.Logf("served %.0f %%, added wait %d ms, at most %d open", percent, (got.meanWait() - ideal.meanWait()).Milliseconds(), peak)
	if row.name == "controller killed, lost_after" { // Equal parts join the requests that were open.
		bound += max(most, nodes)
	}
	if peak > bound || (nodes == 3 && most == 4 && percent < row.least) {
		t.Errorf("want %.0f %% served, and at most %d open", row.least, bound)
	}
}
