//go:build scorecard

package scorecard

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/fakeprovider/evm"
	"apiproxy.internal/loadtest/internal/scripted"
)

// These rows, named NODES/API/SCENE, send more than the plan's rate for three minutes. The same callers
// also call the provider directly, which needs no network here.

const sec = time.Second

// callerFlow is the traffic of one program.
type callerFlow struct {
	rate        float64 // Poisson arrivals, as a multiple of the limit
	burst       int     // reads at each arrival
	every       time.Duration
	workers     int // a closed loop that waits 1 s after a refusal
	from, until time.Duration
	patience    time.Duration
	retries     int
	leaves      float64 // the share of arrivals whose user navigates away within 5 s
	named       bool
	wallets     int // 0 = all differ
}

type crowding struct {
	name    string
	nodes   int
	api     string
	flows   []callerFlow // The second one is the job.
	latency time.Duration
	varies  bool          // The latency is exponentially distributed.
	hang    time.Duration // The provider is silent for so long.
}

var overloadAPIs = map[string]struct {
	settings string
	rate     float64
	latency  time.Duration
}{
	"zerion":    {"preset: zerion-developer", 3, 400 * ms},
	"coingecko": {"preset: coingecko-demo", 100.0 / 60, 200 * ms},
	"alchemy":   {"preset: alchemy-free", 5, 100 * ms},
	"model":     {"auth: {type: none}, max_concurrent: 4", 4, sec}, // It takes four POSTs at a time.
}

func crowdings() (all []crowding) {
	const patient = 10 * time.Minute
	add := func(nodes int, api, name string, c crowding, flows ...callerFlow) {
		c.name, c.nodes, c.api, c.flows = fmt.Sprintf("%d/%s/%s", nodes, api, name), nodes, api, flows
		all = append(all, c)
	}
	steady := func(nodes int, api string, rate float64, patience time.Duration) {
		add(nodes, api, fmt.Sprintf("%gx/%v", rate, patience), crowding{}, callerFlow{rate: rate, patience: patience})
	}
	steady(1, "zerion", 1.2, 2*sec)
	steady(1, "zerion", 2, 2*sec)
	steady(1, "zerion", 2, 5*sec)
	steady(1, "zerion", 2, 10*sec)
	steady(1, "coingecko", 2, 5*sec)
	steady(1, "alchemy", 5, 5*sec)
	steady(3, "zerion", 2, 2*sec)
	steady(3, "zerion", 5, 5*sec)
	steady(3, "alchemy", 2, 2*sec)
	zerion := func(name string, c crowding, flows ...callerFlow) { add(1, "zerion", name, c, flows...) }
	page := callerFlow{rate: 1.5, patience: 2 * sec}
	zerion("retries/5s", crowding{}, callerFlow{rate: 2, patience: 5 * sec, retries: 3})
	zerion("varied-latency/5s", crowding{latency: sec, varies: true}, callerFlow{rate: 2, patience: 5 * sec})
	zerion("repeats/2s", crowding{}, callerFlow{rate: 4, patience: 2 * sec, wallets: 500})
	zerion("pages/5s", crowding{}, callerFlow{rate: 0.9, burst: 9, patience: 5 * sec})
	zerion("hang/5s", crowding{hang: 20 * sec}, callerFlow{rate: 1, burst: 4, patience: 5 * sec})
	zerion("navigation", crowding{latency: 1500 * ms}, callerFlow{rate: 0.9, burst: 9, patience: patient, leaves: 0.5})
	zerion("patient-bursts", crowding{}, callerFlow{every: 7 * sec, burst: 20, patience: patient})
	zerion("job/anonymous", crowding{}, page, callerFlow{rate: 0.3, patience: patient})
	zerion("job/named", crowding{}, page, callerFlow{rate: 0.3, patience: patient, named: true})
	zerion("job/workers", crowding{}, page, callerFlow{workers: 4, patience: patient})
	zerion("job/beside-5s", crowding{}, callerFlow{rate: 1.5, patience: 5 * sec}, callerFlow{workers: 4, patience: patient})
	zerion("job/afterwards", crowding{}, callerFlow{rate: 2, patience: 2 * sec, until: 30 * sec},
		callerFlow{from: 30 * sec, every: 2500 * ms, burst: 7, patience: patient})
	steady(1, "model", 1.5, 2*sec)
	steady(1, "model", 1.5, 5*sec)
	steady(1, "model", 1.5, 10*sec)
	steady(3, "model", 1.5, 5*sec)
	prompts := callerFlow{rate: 1.5, patience: 5 * sec}
	add(1, "model", "job/anonymous", crowding{}, prompts, callerFlow{rate: 0.2, patience: patient})
	add(1, "model", "job/named", crowding{}, prompts, callerFlow{rate: 0.2, patience: patient, named: true})
	return all
}

func overloadSuite() suite {
	columns := []column{
		{"lost", 1.1, 15}, {"job_lost", 1.1, 10},
		{"wasted", 1.25, 20}, // reads that were paid and not served
		{"throttled", 1, 0},  // reads above the provider's limit
		{name: "served"}, {name: "job_served"}, {name: "paid"}, {name: "waited"},
		{name: "direct_lost"}, {name: "direct_served"}, {name: "direct_job_served"}, {name: "direct_paid"}, {name: "direct_waited"},
	}
	s := suite{name: "overload", columns: columns, groupColumns: columns, measure: measureOverloads, summarize: printImpatientTotals}
	for _, c := range crowdings() {
		r := row{name: c.name, group: c.name}
		if c.nodes > 1 || len(c.flows) > 1 {
			r.group, r.varies = "(3/(alchemy|zerion)|1/zerion/job)/", true
		}
		if r.varies && c.api == "model" {
			r.group = "(3/model|1/model/job)/"
		}
		s.rows = append(s.rows, r)
	}
	return s
}

type overloadRun struct {
	crowding
	start time.Time
	urls  []string

	mu                    sync.Mutex
	admitted              []time.Time
	tokens                float64
	paid, throttled       int
	reads, served, waited [2]float64
}

func measureOverloads(t *testing.T, rows []string) table {
	measured := table{}
	for _, s := range crowdings() {
		if !slices.Contains(rows, s.name) {
			continue
		}
		e2e.RunVirtual(t, s.name, func(t *testing.T) {
			proxied, direct := &overloadRun{crowding: s}, &overloadRun{crowding: s}
			config := outageConfig + fmt.Sprintf("  p: {%s, upstream: %q}\n", overloadAPIs[s.api].settings, e2e.NewServer(t, scripted.Upstream(t, proxied.respond)).URL)
			clients := []*e2e.Client{e2e.NewClient(t), e2e.NewClient(t)}
			if len(s.flows) > 1 && s.flows[1].named {
				host := e2e.NewHost(t, "job")
				clients[1].Transport.DialContext = host.DialContext
				config += fmt.Sprintf("callers: {job: {addresses: [%s/32]}}\n", host.IP())
			}
			start := time.Now().Add(15*sec + time.Minute).Truncate(time.Minute).Add(time.Duration(*seed) * 7 * ms)
			proxied.start, direct.start = start, start
			if s.nodes > 1 {
				proxied.urls = e2e.Start(t, s.nodes, config, e2e.Controlled).URLs("/p")
			} else {
				proxied.urls = e2e.Start(t, 1, config).URLs("/p")
			}
			e2e.Together(2, func(i int) { []*overloadRun{proxied, direct}[i].play(clients) })
			time.Sleep(5 * sec) // virtual
			measured[s.name] = proxied.figures()
			for name, value := range direct.figures() {
				measured[s.name]["direct_"+name] = value
			}
		})
	}
	return measured
}

func (r *overloadRun) figures() figures {
	r.mu.Lock()
	defer r.mu.Unlock()
	return figures{
		"lost": r.reads[0] - r.served[0], "served": r.served[0], "waited": r.waited[0],
		"job_lost": r.reads[1] - r.served[1], "job_served": r.served[1],
		"paid": float64(r.paid), "wasted": max(float64(r.paid)-r.served[0]-r.served[1], 0), "throttled": float64(r.throttled),
	}
}

func (r *overloadRun) play(clients []*e2e.Client) {
	var all sync.WaitGroup
	for i, f := range r.flows {
		random, n := rand.New(rand.NewPCG(uint64(*seed), uint64(i))), i*1_000_000
		if f.until == 0 {
			f.until = 3 * time.Minute
		}
		for w := range f.workers {
			all.Go(func() {
				time.Sleep(time.Until(r.start.Add(time.Duration(w) * ms))) // virtual
				for k := n + w*10000; time.Since(r.start) < f.until; k++ {
					if !r.call(clients[i], i, f, k, w) {
						time.Sleep(sec) // virtual
					}
				}
			})
		}
		for at := f.from; at < f.until && f.workers == 0; {
			own, began := f, at
			if random.Float64() < f.leaves {
				own.patience = time.Duration(random.Float64() * float64(5*sec))
			}
			for k := range max(f.burst, 1) {
				n++
				read, turn := n, n
				if f.wallets > 0 {
					read = random.IntN(f.wallets)
				}
				all.Go(func() {
					time.Sleep(time.Until(r.start.Add(began + time.Duration(k)*ms))) // virtual
					r.call(clients[i], i, own, read, turn)
				})
			}
			at += f.every
			if f.every == 0 {
				at += time.Duration(random.ExpFloat64() * float64(max(f.burst, 1)) / (f.rate * overloadAPIs[r.api].rate) * float64(sec))
			}
		}
	}
	all.Wait()
}

func (r *overloadRun) call(c *e2e.Client, i int, f callerFlow, read, turn int) (served bool) {
	began := time.Now()
	for try := 0; try <= f.retries && !served; try++ {
		if try > 0 {
			time.Sleep(75 * ms << try) // virtual
		}
		served = r.send(c, read, turn+try, f.patience)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.reads[i]++
	r.waited[i] += time.Since(began).Seconds()
	if served {
		r.served[i]++
	}
	return served
}

func (r *overloadRun) send(c *e2e.Client, read, turn int, timeout time.Duration) bool {
	if r.urls == nil {
		takes, ok := r.admit(read)
		time.Sleep(min(takes, timeout)) // virtual
		return ok && takes < timeout
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	method, path, body := "GET", fmt.Sprintf("/v1/wallets/0x%040x/portfolio", read), ""
	switch r.api {
	case "coingecko":
		path = fmt.Sprint("/api/v3/coins/coin", read)
	case "model":
		method, path, body = "POST", "/v1/chat/completions", fmt.Sprintf(`{"seed":%d}`, read)
	case "alchemy": // 60 CU
		method, path, body = "POST", "", rpcRequest(1, "eth_getLogs", fmt.Sprintf(`{"address":"0x%040x","fromBlock":"%#x","toBlock":"%#x"}`, read, firstBlock-20000, firstBlock-19995))
	}
	request, _ := http.NewRequestWithContext(ctx, method, r.urls[turn%len(r.urls)]+path, strings.NewReader(body))
	request.Header.Set(numberField, strconv.Itoa(read))
	began := time.Now()
	response, err := c.Transport.RoundTrip(request)
	var text []byte
	if err == nil {
		defer response.Body.Close()
		text, err = io.ReadAll(response.Body)
	}
	if *trace {
		fmt.Printf("at %v: read %d after %v: %v %.250q\n", began.Sub(r.start).Round(ms), read, time.Since(began).Round(ms), err, text)
	}
	return err == nil && strings.Contains(string(text), `"result":`)
}

// admit is the provider's limit, and says how long the response takes.
func (r *overloadRun) admit(read int) (takes time.Duration, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	now, n := time.Now(), len(r.admitted)
	switch r.api {
	case "zerion":
		ok = n < 3 || now.Sub(r.admitted[n-3]) >= 990*ms
	case "model":
		ok = n < 4 || now.Sub(r.admitted[n-4]) >= sec
	case "coingecko":
		ok = n < 100 || r.admitted[n-100].Before(now.Truncate(time.Minute))
	case "alchemy":
		level := 50.0
		if n > 0 {
			level = min(level, r.tokens+now.Sub(r.admitted[n-1]).Seconds()*5)
		}
		ok = level >= 0.95
		if ok {
			r.tokens = level - 1
		}
	}
	if !ok {
		r.throttled++
		return 20 * ms, false
	}
	r.paid++
	r.admitted = append(r.admitted, now)
	takes = overloadAPIs[r.api].latency
	if r.latency > 0 {
		takes = r.latency
	}
	if r.varies {
		takes = time.Duration(rand.New(rand.NewPCG(uint64(read), 7)).ExpFloat64() * float64(takes))
	}
	if now.Sub(r.start) < r.hang {
		takes = time.Hour
	}
	return takes, true
}

func (r *overloadRun) respond(q scripted.Request) scripted.Response {
	if r.api == "alchemy" && q.Calls[0].Method != "eth_getLogs" {
		ethereum := chain{genesis: r.start.Add(-2 * time.Minute), blockTime: ethereumBlockTime}
		return q.Respond(0, func(c evm.Call) scripted.Outcome { return scripted.Result(ethereum.result(c)) })
	}
	read, _ := strconv.Atoi(q.Header.Get(numberField))
	takes, ok := r.admit(read)
	switch {
	case !ok:
		return scripted.Response{Status: http.StatusTooManyRequests}
	case r.api == "alchemy":
		return q.Respond(takes, func(evm.Call) scripted.Outcome { return scripted.Result("[]") })
	}
	return scripted.Response{Body: `{"result":1}`, Delay: takes}
}
