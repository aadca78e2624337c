package cluster

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"apiproxy.internal/dataplane/node"
	"apiproxy.internal/loadtest/cluster"
	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/fakeprovider"
	"apiproxy.internal/loadtest/fakeprovider/meter"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/loadtest/process"
	"apiproxy.internal/shared/config"
)

// plan is a provider whose account has one window, and where /bytes/N costs N units.
func plan(provider, window string, costs []int) string {
	var rules strings.Builder
	for _, cost := range costs {
		fmt.Fprintf(&rules, `{path: "/bytes/%d", cost: %d}, `, cost, cost)
	}
	return fmt.Sprintf(`
rate_limit: {}
plans: {%[1]s-plan: {windows: {units: %[2]s}, costs: [%[3]s]}}
providers:
  %[1]s: {prefix: /%[1]s/, upstream: 'http://127.0.0.1:1', plan: %[1]s-plan, auth: {type: path, template: '/v2/{key}', value_env: ALCHEMY_API_KEY}}
`, provider, window, rules.String())
}

// judge lets the provider count by the plans of a document, without refusing.
func judge(t testing.TB, s *fakeprovider.Server, yaml string) {
	t.Helper()
	doc := e2e.Document(t, yaml)
	if err := s.Enforce(doc, func(string) (string, bool) { return fakeprovider.DemoAlchemyKey, true }, false); err != nil {
		t.Fatal(err)
	}
}

// counted is what the provider has counted of the account's window, by the times at which
// nodes admitted.
func counted(t testing.TB, s *fakeprovider.Server) meter.Usage {
	t.Helper()
	u := s.Usage(true)[0].Windows[0]
	if u.Over() > 0 || u.Used == 0 {
		t.Errorf("%s units too many: %+v", u.Over(), u)
	}
	return u
}

// spending is one request of a trace.
type spending struct {
	begin, end time.Time
	cost       int
	status     int
}

// spend sends random requests to all nodes, the first of which get most, until the end. A
// client sends the next one when it has its answer and pause has passed, twice that at most.
func (c *client) spend(clients int, pause time.Duration, until time.Time, costs []int, urls []string) (trace []spending) {
	var mu sync.Mutex
	ctx, cancel := context.WithDeadline(c.T.Context(), until)
	defer cancel()
	rig.Load{Schedule: rig.Every(0, 1), MaxOpen: clients, Send: func(r rig.Request) rig.Response {
		rng := rand.New(rand.NewPCG(uint64(r.Number), uint64(until.Unix())))
		s := spending{begin: time.Now(), cost: costs[rng.IntN(len(costs))]}
		response := c.request("POST", fmt.Sprintf("%s/bytes/%d", urls[rng.IntN(1+rng.IntN(len(urls)))], s.cost))
		if s.end, s.status = time.Now(), response.Status; response.Err != nil {
			s.status = 0 // the node is dead
		}
		mu.Lock()
		trace = append(trace, s)
		mu.Unlock()
		rig.Sleep(ctx, time.Duration(rng.Float64()*2*float64(pause)))
		return response
	}}.Run(ctx)
	slices.SortFunc(trace, func(a, b spending) int { return a.begin.Compare(b.begin) })
	return trace
}

// Ten nodes spend a total as one central counter would that sees the same requests.
func TestPeriodsInACluster(t *testing.T) {
	e2e.Slow(t)
	t.Parallel()
	length, periods := 4*time.Second, 2
	if long() {
		length, periods = 20*time.Second, 6
	}
	const limit = 20_000
	var costs []int
	for cost := 1; cost <= 500; cost += 11 {
		costs = append(costs, cost)
	}
	yaml := plan("alchemy", fmt.Sprintf("{limit: %d, per: %s, shape: period}", limit, length), costs)
	b := start(t, 10, yaml, admittedAt)
	judge(t, b.Provider, yaml)
	// Three times what there is.
	clients := 20
	pause := time.Duration(clients) * length / (3 * limit / 250)
	until := time.Now().Truncate(length).Add(time.Duration(periods+1) * length)
	trace := b.spend(clients, pause, until, costs, b.URLs("/alchemy"))

	ideal, spent, wrongly := map[time.Time]int{}, map[time.Time]int{}, 0
	for _, s := range trace {
		if p := s.begin.Truncate(length); ideal[p]+s.cost <= limit {
			ideal[p] += s.cost
		}
		if s.status == 200 {
			spent[s.end.Truncate(length)] += s.cost
		}
	}
	for _, s := range trace {
		if s.status == 429 && spent[s.end.Truncate(length)]+s.cost <= limit && s.begin.Truncate(length).Equal(s.end.Truncate(length)) {
			wrongly++
		}
	}
	// Of the first period only a part was seen, in which a late request is missing.
	delete(ideal, trace[0].begin.Truncate(length))
	delete(spent, trace[0].begin.Truncate(length))
	sum := func(all map[time.Time]int) (n int) {
		for _, x := range all {
			n += x
		}
		return n
	}
	t.Logf("%d requests, %d units spent, %d by a central counter, %d refused although nobody else used what they cost", len(trace), sum(spent), sum(ideal), wrongly)
	for _, p := range counted(t, b.Provider).Periods {
		t.Logf("%s: %s of %d", time.Unix(0, p.Begin).Format("15:04:05"), p.Used, limit)
	}
	if sum(spent)*100 < sum(ideal)*99 {
		t.Error("less than 99 % of it was used")
	}
	if wrongly*100 > len(trace) || long() && wrongly*10_000 > len(trace) { // a busy disk may be slow once
		t.Error("too many were refused")
	}
}

func admittedAt(o *cluster.Options) {
	o.Node = func(_ int, o *node.Options) { o.DrainDelay, o.DebugAdmittedAt = 0, true }
}

// A window of which a request costs an eighth is as exact over ten nodes as one bucket.
func TestThinWindowInACluster(t *testing.T) {
	t.Parallel()
	yaml := plan("alchemy", "{limit: 500, per: 10s, shape: bucket}", []int{60})
	b := start(t, 10, yaml, admittedAt)
	judge(t, b.Provider, yaml)
	begin := time.Now()
	trace := b.spend(5, 200*time.Millisecond, begin.Add(6*time.Second), []int{60}, b.URLs("/alchemy"))
	admitted := 0
	for _, s := range trace {
		if s.status == 200 {
			admitted++
		}
	}
	ideal := int(500+50*trace[len(trace)-1].begin.Sub(trace[0].end).Seconds()) / 60
	t.Logf("%d of %d requests admitted, by one bucket %d", admitted, len(trace), ideal)
	counted(t, b.Provider)
	if admitted < ideal-1 { // the last one may have become due after the last request
		t.Error("too few")
	}
}

// All processes are killed again and again. What was spent stays spent, and next to nothing
// is lost.
func TestAllKilledInAPeriod(t *testing.T) {
	t.Parallel()
	stops, limit := 1, 5000
	if long() {
		stops, limit = 5, 20_000
	}
	costs := []int{1, 2, 3, 5, 7, 10}
	yaml := plan("alchemy", fmt.Sprintf("{limit: %d, per: month}", limit), costs)
	f, c := startFleet(t, 3, yaml)
	judge(t, f.Provider, yaml)
	used := func() int { return int(f.Provider.Usage(false)[0].Windows[0].Used / config.Unit) }
	for stop := range stops {
		killed := make(chan struct{})
		go func() {
			defer close(killed)
			for used() < limit*(stop+1)/(stops+1) {
				<-time.After(time.Millisecond)
			}
			all := append([]*process.Process{f.Controller}, f.Nodes...)
			e2e.Together(len(all), func(i int) { all[i].Kill() })
		}()
		c.Transport.CloseIdleConnections()
		for !f.Nodes[0].Ended() {
			c.spend(8, 0, time.Now().Add(100*time.Millisecond), costs, urls(f, "/alchemy"))
		}
		<-killed
		c.restart(f)
	}
	for cost := costs; len(cost) > 0; {
		before := used()
		c.spend(8, 0, time.Now().Add(500*time.Millisecond), cost, urls(f, "/alchemy"))
		if used() == before {
			cost = cost[:len(cost)-1]
		}
	}
	t.Logf("%d of %d units were used", used(), limit)
	if used() > limit || used()*100 < limit*98 {
		t.Error("want 98 to 100 %")
	}
}

// restart starts all processes again that were killed.
func (c *client) restart(f *process.Fleet) {
	c.T.Helper()
	if err := f.StartController(); err != nil {
		c.T.Fatal(err)
	}
	for i := range f.Nodes {
		if err := f.RestartNode(i); err != nil {
			c.T.Fatal(err)
		}
	}
	c.settled(f, len(f.Nodes))
}

// The leader is killed just before a boundary, and another one begins: two periods, each
// with one total.
func TestLeaderKilledAtABoundary(t *testing.T) {
	e2e.Slow(t)
	t.Parallel()
	const length, limit = 8 * time.Second, 2000
	costs := []int{1, 2, 3, 5, 7, 10}
	yaml := plan("alchemy", fmt.Sprintf("{limit: %d, per: %s, shape: period}", limit, length), costs)
	f, c := startFleet(t, 3, yaml)
	judge(t, f.Provider, yaml)
	boundary := time.Now().Truncate(length).Add(length)
	if time.Until(boundary) < 2*time.Second {
		boundary = boundary.Add(length)
	}
	done := make(chan error)
	go func() {
		<-time.After(time.Until(boundary) - 700*time.Millisecond)
		f.Controller.Kill()
		done <- f.StartController()
	}()
	trace := c.spend(8, 5*time.Millisecond, boundary.Add(length-500*time.Millisecond), costs, urls(f, "/alchemy"))
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	u := counted(t, f.Provider)
	for _, p := range u.Periods {
		t.Logf("from %v: %s of %d", time.Unix(0, p.Begin).Sub(boundary), p.Used, limit)
	}
	if last := u.Periods[len(u.Periods)-1]; last.Used*100 < limit*config.Unit*98 {
		t.Errorf("%s were used after the boundary of %d requests", last.Used, len(trace))
	}
}
