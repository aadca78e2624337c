package scenario

import (
	"bytes"
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"apiproxy.internal/dataplane/node"
	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/fakeprovider/meter"
	"apiproxy.internal/loadtest/fakeprovider/sockets"
	"apiproxy.internal/loadtest/internal/cluster"
	"apiproxy.internal/loadtest/internal/seeded"
	"apiproxy.internal/shared/host/hosttest"
)

const (
	storeDelay = e2e.LinkDelay
	// warmUp is the time from the start of the programs to the start of the traffic.
	warmUp = 3 * time.Second
	// unknownNodesWait is how long a leader shares out nothing new after it has lost its store.
	unknownNodesWait = 15 * time.Second
	// lostAfter is the value of cluster.lost_after where a scenario sets it.
	lostAfter = 30 * time.Second
	// controller stands for the controller where the index of a node is expected.
	controller = -1
)

// run is a scenario in progress, with all that can be seen of it from outside.
type run struct {
	scenario
	seeded.History
	t                  *testing.T
	cluster            *e2e.Cluster
	provider           *e2e.Server
	bill               *meter.Account
	started, recovered time.Time
	dir                string // It has the data of earlier starts. Without any it is empty.
	earlier            []earlierUse
	omitsCounters      bool
	// revisions are in order of time. The time of backup is when it was made.
	revisions []revision
	backup    revision
	restored  time.Time // The backup replaced the store then.

	mu        sync.Mutex
	urls      map[int]string // It has no URL for a node that is down.
	exchanges []*exchange
	charges   []charge
	crashes   []crash
	failure   faultKind     // The provider has this fault now.
	writes    map[int64]int // These went to the store, by the second.
	messages  map[int64]int // These came from nodes, by the second.

	billedOnSockets int // It is not in bill, because it follows all other traffic.
}

// exchange is a request with its result.
type exchange struct {
	request
	serial               int
	sent, arrived, ended time.Time // arrived is zero unless the provider has billed it.
	left                 []int     // The provider's windows had this room when it was sent.
	status               int       // It is zero if the connection failed.
	body                 string
	failure              faultKind // The provider has failed the first attempt in this way.
}

type crash struct {
	node int
	at   time.Time
}

// play runs a scenario and judges it. The checks add the expectations of one incident. They run
// after the recovery, before the judge sends requests of its own.
func play(t *testing.T, s scenario, checks ...func(*run)) {
	monthEnd := time.Date(2027, time.January, 1, 0, 0, 0, 0, time.UTC)
	started := monthEnd.Add(-cmp.Or(s.untilMonthEnd, 252*time.Hour))
	before := playEarlierStarts(t, s, started)
	e2e.VirtualAt(t, started.Add(-warmUp), func(t *testing.T) {
		r := newRun(t, s, started, before.dir)
		defer r.printHistoryOnFailure()
		r.inherit(before)
		r.start()
		var traffic sync.WaitGroup
		for _, req := range s.requests {
			traffic.Go(func() {
				r.sleepUntil(req.at)
				r.send(req)
			})
		}
		r.injectFaults()
		traffic.Wait()
		r.recover()
		for _, check := range checks {
			check(r)
		}
		r.judge()
	})
}

func newRun(t *testing.T, s scenario, started time.Time, dir string) *run {
	r := &run{
		scenario: s, t: t, started: started, dir: dir, revisions: []revision{{setup: s.firstSetup()}},
		urls: map[int]string{}, writes: map[int64]int{}, messages: map[int64]int{},
	}
	r.plan = s.soldPlan()
	r.bill = newBill(r.plan)
	return r
}

func (r *run) start() {
	r.provider = e2e.NewServer(r.t, sockets.Feed(r.billSocket).Beside(http.HandlerFunc(r.provide)))
	yaml := r.yaml()
	r.Note("%d nodes, connect %v, latency %v, delay to NATS %v, counters %v late\n%s", r.nodes, r.connect, r.latency, r.natsDelay, r.plan.countsLate, yaml)
	if r.nodes == 0 {
		r.cluster = e2e.Start(r.t, 1, yaml, r.standalone, r.inDir)
	} else {
		r.cluster = e2e.Start(r.t, r.nodes, yaml, e2e.Controlled, shortDrain, r.inDir, func(o *cluster.Options) { o.Token = adminToken })
		r.cluster.StoreLink().Observe(r.counter(r.writes, "PUB $KV."))
	}
	// A client that reuses connections repeats a request when its node crashes.
	r.cluster.Client.Transport.DisableKeepAlives = true
	for node := range r.cluster.Nodes {
		r.attach(node)
	}
}

func (r *run) standalone(o *cluster.Options) {
	o.Node = func(_ int, o *node.Options) {
		o.DrainDelay = 0
		o.Source = r.readConfig
	}
}

// shortDrain keeps a node that stops without a controller from delaying the other faults for long.
func shortDrain(o *cluster.Options) {
	o.Node = func(_ int, o *node.Options) {
		o.DrainDelay = 0
		o.DrainTimeout = 6 * time.Second
	}
}

// attach sets up the links of a node that has started, and sends it its part of the traffic.
func (r *run) attach(node int) {
	r.cluster.NodeHost(node).Link(r.provider.Host).DelayConnect(r.connect)
	r.cluster.Link(node).Delay(r.linkDelay())
	r.cluster.Link(node).Observe(r.counter(r.messages, "PUB "))
	r.route(node, r.cluster.URL(node))
}

func (r *run) linkDelay() time.Duration { return max(r.natsDelay, e2e.LinkDelay) }

func (r *run) route(node int, url string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.urls[node] = url
}

// counter counts an operation of the NATS protocol on a link.
func (r *run) counter(bySecond map[int64]int, operation string) func(hosttest.Packet) {
	return func(p hosttest.Packet) {
		r.mu.Lock()
		defer r.mu.Unlock()
		bySecond[time.Now().Unix()] += bytes.Count(p.Data, []byte(operation))
	}
}

// injectFaults leaves the actual times in r.faults, because a step may delay the next one.
func (r *run) injectFaults() {
	type step struct {
		at time.Duration
		do func()
	}
	var steps []step
	r.faults = slices.Clone(r.faults)
	for i := range r.faults {
		f := &r.faults[i]
		steps = append(steps, step{f.at, func() {
			f.at = time.Since(r.started)
			r.begin(*f)
		}}, step{f.end(), func() {
			r.repair(*f)
			f.length = time.Since(r.started) - f.at
		}})
	}
	slices.SortStableFunc(steps, func(a, b step) int { return cmp.Compare(a.at, b.at) })
	for _, s := range steps {
		r.sleepUntil(s.at)
		s.do()
	}
}

// recover waits until all nodes follow the controller and have reported what they used.
func (r *run) recover() {
	time.Sleep(time.Second) // virtual
	if r.nodes > 0 {
		r.cluster.Converged(r.nodes)
	}
	time.Sleep(3 * time.Second) // virtual
	for _, f := range r.faults {
		if slices.Contains(storeLosses, f.kind) {
			r.sleepUntil(f.end() + unknownNodesWait + time.Second)
		}
		if f.kind == loseStore {
			r.dropLostRevisions(f)
		}
	}
	r.recovered = time.Now()
	r.Note("RECOVERED")
}

// send returns nil if the request's node is down, because a load balancer would not choose it.
func (r *run) send(req request) *exchange {
	req.node %= max(r.nodes, 1)
	x := &exchange{request: req, sent: time.Now(), left: r.left()}
	r.mu.Lock()
	url := r.urls[req.node]
	if url == "" {
		r.mu.Unlock()
		return nil
	}
	x.serial = len(r.exchanges)
	r.exchanges = append(r.exchanges, x)
	r.mu.Unlock()

	method := http.MethodGet
	if req.call.body != "" {
		method = http.MethodPost
	}
	serial := strconv.Itoa(x.serial)
	body := strings.ReplaceAll(req.call.body, "SERIAL", serial)
	response, err := r.cluster.Client.Try(method, url+"/api"+req.call.path, body, "X-Serial", serial, "Content-Type", "application/json")
	x.ended = time.Now()
	x.status = response.Status
	x.body = strings.TrimSpace(response.Body)
	if err != nil {
		x.body = err.Error()
	}
	if x.status != http.StatusOK {
		r.Note("%v", x)
	}
	return x
}

func (x *exchange) String() string {
	return fmt.Sprintf("#%d at node %d got %d after %v: %s", x.serial, x.node+1, x.status, x.ended.Sub(x.sent), x.body)
}

func (r *run) sleepUntil(at time.Duration) {
	time.Sleep(time.Until(r.started.Add(at))) // virtual
}

func (r *run) noteCrash(node int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.urls, node)
	r.crashes = append(r.crashes, crash{node, time.Now()})
}

func (r *run) printHistoryOnFailure() {
	if r.t.Failed() {
		r.t.Log(r.Text())
	}
}
