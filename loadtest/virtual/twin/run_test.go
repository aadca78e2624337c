package twin

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/fakeprovider"
	"apiproxy.internal/loadtest/internal/cluster"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/loadtest/internal/seeded"
	"apiproxy.internal/loadtest/internal/timeline"
	"apiproxy.internal/shared/status"
)

const (
	statusInterval = 3 * time.Second
	downtime       = 5 * time.Second
)

// run is one of the twins.
type run struct {
	*scenario
	line      *timeline.Timeline // It is that of the account "default".
	otherLine *timeline.Timeline // It is nil with one account.
	client    *e2e.Client
	urls      []string // They lead to the provider, or to each node.
	proxied   bool

	attempts       [][]*attempt      // They are in the order of the operations.
	scans          []*attempt        // They are those of the scanner.
	charges        []timeline.Charge // They are those of all accounts.
	defaultCharges []timeline.Charge
	chargesByID    map[string][]timeline.Charge
	snapshots      []snapshot
	diedAt         time.Duration
	endedAt        time.Duration // The charges were collected then.
	recount        *recount      // It is nil unless the provider has stated its count after the run.
}

// recount is the long window after one more request, which follows a quiet time.
type recount struct{ used, counted int }

// snapshot is the proxy's status at one moment.
type snapshot struct {
	at       time.Duration
	problems []status.Problem
	window   status.Window // It is the long one, and empty without a plan.
}

// play runs both twins at once, early on the first of a month, when little spending is ahead of the schedule.
func play(t *testing.T, s *scenario, layout string, trace bool) (findings []finding) {
	e2e.VirtualAt(t, time.Date(2026, time.December, 1, 0, 10, s.seed%60, 0, time.UTC), func(t *testing.T) {
		start := time.Now().Add(20 * time.Second)
		direct, second := newRun(t, s, start, nil), newRun(t, s, start, s.sabotage)
		var traffic, watcher sync.WaitGroup
		done := make(chan struct{})
		var c *e2e.Cluster
		if layout == noProxy {
			second.start(&traffic, 20*ms)
		} else {
			c = second.startProxy(t, layout)
			watcher.Go(func() { second.watch(t, c, done) })
			second.start(&traffic, 0)
			if s.scanner != nil {
				traffic.Go(func() { second.scan(&traffic) })
			}
		}
		direct.start(&traffic, 0)
		traffic.Wait()
		time.Sleep(15 * time.Second) // virtual
		close(done)
		watcher.Wait()
		direct.collectCharges()
		second.collectCharges()
		if second.proxied && s.statesCount() && !s.planless {
			second.recount = second.requestCount(c)
		}
		findings = judgeRuns(direct, second)
		if trace {
			printTrace(direct.attempts, second)
		}
	})
	return findings
}

func newRun(t *testing.T, s *scenario, start time.Time, sabotage middleware) *run {
	r := &run{scenario: s, client: e2e.NewClient(t), attempts: make([][]*attempt, len(s.operations))}
	var handler http.Handler
	r.line, handler = s.newProvider(t, start, fakeprovider.Options{})
	if s.left > 0 {
		r.line.SpendForeign(timeline.Units{Long: r.line.Limit().Long - s.left})
	}
	if s.accounts != oneAccount {
		var other http.Handler
		r.otherLine, other = s.newProvider(t, start, otherAccount)
		handler = routeByKey(handler, other)
	}
	if s.accounts == spentFirstAccount {
		r.otherLine.SpendForeign(timeline.Units{Long: r.otherLine.Limit().Long})
	}
	if sabotage != nil {
		handler = sabotage(handler)
	}
	r.urls = []string{e2e.NewServer(t, handler).URL}
	return r
}

// newProvider returns the fake provider of one account.
func (s *scenario) newProvider(t *testing.T, start time.Time, keys fakeprovider.Options) (*timeline.Timeline, http.Handler) {
	atEdge := map[string]bool{}
	for _, op := range s.operations {
		atEdge[op.target] = s.warmEdge && len(op.parts) <= 3 && !strings.Contains(op.target, unlistedCoin)
	}
	line := &timeline.Timeline{
		Start: start, Latency: s.latency, BlockTime: s.blockTime, Troubles: s.troubles, OmitsErrorIDs: s.omitsIDs,
		SendsNoCache: s.sendsNoCache, Transactions: s.transactions,
		AtEdge: func(target string) bool { return atEdge[target] },
	}
	provider, tier := fakeprovider.New(keys), s.preset
	if s.hasBucket {
		tier += ":bucket"
	}
	rig.Must(t, errors.Join(provider.Subscribe(true, tier), provider.Follow(s.provider, line)))
	return line, provider.Handler()
}

func (r *run) collectCharges() {
	r.endedAt = r.line.Now()
	r.defaultCharges = r.line.Charges()
	r.charges = r.defaultCharges
	if r.otherLine != nil {
		r.charges = slices.Concat(r.defaultCharges, r.otherLine.Charges())
		slices.SortStableFunc(r.charges, func(a, b timeline.Charge) int { return cmp.Compare(a.At, b.At) })
	}
	r.chargesByID = map[string][]timeline.Charge{}
	for _, c := range r.charges {
		r.chargesByID[c.ID] = append(r.chargesByID[c.ID], c)
	}
}

// The harness turns the cache off unless the file names one of its settings.
const proxyConfig = `proxy: {cache_ttl: 1m}
rate_limit: {per_ip: {rate: 1000, burst: 2000, max_wait: 5s}}
providers:
  api:
    preset: %s
    upstream: %q
`

func (r *run) startProxy(t *testing.T, layout string) *e2e.Cluster {
	yaml := fmt.Sprintf(proxyConfig, r.proxyPreset(), r.urls[0])
	if r.planless && r.plan == coinGecko {
		yaml += "    auth: {header: x-cg-demo-api-key}\n"
	}
	if r.paced {
		yaml += "    stretch_ttl: {auto: true, max_age: 30m}\n"
	}
	nodes := 1
	if layout == fleet {
		nodes = 3
	}
	options := []func(*cluster.Options){withOtherKey}
	if layout != standalone {
		options = append(options, e2e.Controlled)
	}
	c := e2e.Start(t, nodes, yaml+r.accountsConfig()+r.perUserConfig()+r.setting, options...)
	r.urls = c.URLs("/api")
	r.proxied = true
	t.Cleanup(r.client.Transport.CloseIdleConnections) // A node waits for its connections when it stops.
	return c
}

// watch reads the status, and kills a standalone node if the scenario says so.
func (r *run) watch(t *testing.T, c *e2e.Cluster, done <-chan struct{}) {
	for {
		select {
		case <-done:
			return
		case <-time.After(statusInterval):
		}
		if c.Controller == nil && r.killAt > 0 && r.diedAt == 0 && r.line.Now() > r.killAt {
			r.diedAt = r.line.Now()
			c.CrashNode(0)
			time.Sleep(downtime) // virtual
			if err := c.RestartNode(0); err != nil {
				t.Error(err)
				return
			}
		}
		r.snapshots = append(r.snapshots, r.readStatus(c))
	}
}

func (r *run) readStatus(c *e2e.Cluster) snapshot {
	source := c.Nodes[0].Status
	if c.Controller != nil {
		source = c.Controller.Status
	}
	doc := source()
	if r.planless {
		return snapshot{at: r.line.Now(), problems: doc.Problems}
	}
	_, long := r.line.Windows()
	all := doc.Providers["api"].Accounts
	windows := all[slices.IndexFunc(all, func(a status.Account) bool { return a.Name == "default" })].Windows
	i := slices.IndexFunc(windows, func(w status.Window) bool { return w.Name == long.Name })
	if r.misreport != nil {
		r.misreport(&windows[i])
	}
	return snapshot{r.line.Now(), doc.Problems, windows[i]}
}

// requestCount requests a new page once troubles, open breakers and late counting are over, so that
// its count settles every failure. It returns nil if the account "default" has not served the request.
func (r *run) requestCount(c *e2e.Cluster) *recount {
	calm := r.endedAt
	for _, t := range r.troubles {
		calm = max(calm, t.To)
	}
	r.sleepUntil(calm + max(longestProbeWait, countDelay))
	op := wallet(1000, "portfolio")
	op.sdk = sdks[0]
	a := &attempt{op: &op, id: "recount"}
	r.send(a)
	time.Sleep(reportDelay) // virtual
	charges := r.line.Charges()
	if !slices.ContainsFunc(charges, func(c timeline.Charge) bool { return c.ID == a.id && c.Status == http.StatusOK }) {
		return nil
	}
	return &recount{used: int(r.readStatus(c).window.Used), counted: billed(charges, anyCharge) + r.line.Foreign()}
}

// start starts the application and its neighbours. Each operation begins up to jitter late.
func (r *run) start(traffic *sync.WaitGroup, jitter time.Duration) {
	lateness := seeded.NewDice(r.seed, 2)
	for _, n := range r.neighbours {
		traffic.Go(func() { r.share(n) })
	}
	traffic.Go(func() {
		for i, op := range r.operations {
			r.sleepUntil(op.at)
			at := op.at + lateness.UpTo(jitter+1)
			traffic.Go(func() {
				r.sleepUntil(at)
				r.attempts[i] = r.perform(op)
			})
		}
	})
}

func (r *run) sleepUntil(at time.Duration) {
	time.Sleep(at - r.line.Now()) // virtual
}

// share spends what a neighbour takes.
func (r *run) share(n neighbour) {
	short, _ := r.line.Windows()
	for at := n.From; at < n.To; at += short.Length {
		r.sleepUntil(at)
		room := r.line.Room()
		units := min(int(n.Share*float64(r.line.Limit().Short)), room.Short, room.Long)
		r.line.SpendForeign(timeline.Units{Short: units, Long: units})
	}
}
