package scenario

import (
	"fmt"
	"strings"
	"time"

	"apiproxy.internal/loadtest/fakeprovider/meter"
	"apiproxy.internal/loadtest/internal/seeded"
)

// plan is what a provider sells, and how the proxy is configured for it.
type plan struct {
	preset  string // Without one, the configuration has a plan with the windows.
	maxWait time.Duration
	windows []window
	calls   []call // The first is the usual one.
	// counters is the prefix of the header fields in which responses state what is left.
	counters string
	// countsLate is how long it takes until a request shows in the counters of a long window.
	countsLate time.Duration
	// wrongReset is the number of a response, from 1, whose counters say that they reset in 2 s.
	wrongReset int
}

type window struct {
	name   string
	kind   meter.Kind
	limit  int
	length time.Duration // Zero is a month.
	budget bool          // It limits the caller instead of the account.
}

// call is a kind of request with its price.
type call struct {
	path, body string
	cost       int
	throughput int // If set, this is the cost in a bucket.
	estimate   int // If set, the proxy reserves this and reads the cost from the response.
}

const day = 24 * time.Hour

// The figures of these plans are from the providers' documentation, as in fakeprovider/tiers.yaml.
var (
	zerionDemo = plan{
		preset: "zerion-demo", counters: "RateLimit-Org-", calls: []call{{path: "/v1/chains", cost: 1}},
		windows: []window{rolling("second", 1, time.Second), period("day", 300, day)},
	}
	zerionDeveloper = plan{
		preset: "zerion-developer", counters: "RateLimit-Org-", calls: zerionDemo.calls,
		windows: []window{rolling("second", 3, time.Second), period("day", 2000, day), period("month", 60_000, 0)},
	}
	coinGeckoDemo = plan{
		preset: "coingecko-demo", calls: []call{{path: "/api/v3/ping", cost: 1}},
		windows: []window{period("minute", 100, time.Minute), period("month", 10_000, 0)},
	}
	alchemyFree = plan{
		preset:  "alchemy-free",
		calls:   []call{rpc("eth_call", 26, 26), rpc("eth_getBalance", 20, 20), rpc("eth_getLogs", 60, 60), rpc("eth_sendRawTransaction", 40, 250)},
		windows: []window{bucket("throughput", 3000, 10*time.Second), period("month", 30_000_000, 0)},
	}
	openAIWithBudget = plan{
		preset: "openai", maxWait: 20 * time.Second, calls: []call{chat(64_000, 15_000), chat(2000, 500)},
		windows: []window{{name: "budget", kind: meter.Periods, limit: 50_000, budget: true}},
	}
)

// tenASecond is no preset. It has room for bursts, and for a stock at each of three nodes.
var tenASecond = plan{
	maxWait: 5 * time.Second, calls: []call{fixed(1)},
	windows: []window{rolling("second", 10, time.Second), period("day", 2000, day), period("month", 60_000, 0)},
}

func bucket(name string, limit int, length time.Duration) window {
	return window{name: name, kind: meter.Bucket, limit: limit, length: length}
}

func rolling(name string, limit int, length time.Duration) window {
	return window{name: name, kind: meter.Rolling, limit: limit, length: length}
}

func period(name string, limit int, length time.Duration) window {
	return window{name: name, kind: meter.Periods, limit: limit, length: length}
}

func rpc(method string, cost, throughput int) call {
	return call{body: `{"jsonrpc":"2.0","id":1,"method":"` + method + `","params":["SERIAL"]}`, cost: cost, throughput: throughput}
}

func chat(estimate, cost int) call {
	return call{path: "/chat/completions", body: fmt.Sprintf(`{"max_tokens":%d}`, estimate), cost: cost, estimate: estimate}
}

func fixed(cost int) call { return call{path: fmt.Sprint("/costs/", cost), cost: cost} }

func drawPlan(d seeded.Dice) plan {
	if d.IntN(5) < 2 {
		return seeded.Pick(d, zerionDemo, zerionDeveloper, coinGeckoDemo, alchemyFree, openAIWithBudget)
	}
	p := plan{maxWait: seeded.Pick(d, 0, 2*time.Second, 5*time.Second)}
	usual := seeded.Pick(d, 1, 20)
	p.calls = []call{fixed(usual), fixed(usual * seeded.Pick(d, 1, 3))}
	if d.OneIn(3) {
		usual = 100
		p.calls = []call{chat(seeded.Pick(d, 150, 400), usual), chat(300, seeded.Pick(d, 10, 300, 350))}
	}
	if !d.OneIn(4) {
		shape := seeded.Pick(d, bucket, rolling, period)
		seconds := seeded.Pick(d, 1, 5, 10)
		p.windows = append(p.windows, shape("short", usual*max(seconds*seeded.Pick(d, 1, 4, 10), 4), time.Duration(seconds)*time.Second))
	}
	p.windows = append(p.windows, period("long", usual*seeded.Pick(d, 7, 40, 150, 20_000), seeded.Pick(d, day, 0)))
	if d.OneIn(4) {
		budget := seeded.Pick(d, period("budget", usual*30, 0), period("budget", usual*5000, day), bucket("budget", usual*20, 5*time.Second))
		budget.budget = true
		p.windows = append(p.windows, budget)
	}
	return p
}

func (w window) isShort() bool { return w.length > 0 && w.length <= time.Minute }

// begin is the start of the period that includes a time.
func (w window) begin(at time.Time) time.Time {
	begin, _ := meter.Calendar{Length: w.length}.Period(at)
	return begin
}

func (c call) costIn(w window) int {
	if c.throughput > 0 && w.kind == meter.Bucket {
		return c.throughput
	}
	return c.cost
}

// reservedIn is the most that the call takes from a window at any time.
func (c call) reservedIn(w window) int { return max(c.costIn(w), c.estimate) }

func (p plan) hasEstimates() bool { return p.calls[0].estimate > 0 }

// perSecond is how many usual requests the plan allows.
func (p plan) perSecond() float64 {
	w := p.windows[0]
	if !w.isShort() {
		return 4
	}
	return float64(w.limit) / float64(p.calls[0].costIn(w)) / w.length.Seconds()
}

// yaml configures the plan below the path /api/. Chain tracking is off, because the provider
// could not tell its requests from a caller's.
func (p plan) yaml(upstream string, s setup) string {
	settings := "plan: drawn"
	if p.preset != "" {
		settings = "preset: " + p.preset
	}
	if p.preset == alchemyFree.preset {
		settings += ", jsonrpc: {chain: none}"
	}
	if p.maxWait > 0 {
		settings += fmt.Sprint(", max_wait: ", p.maxWait)
	}
	if s.account == "" {
		settings += ", auth: {type: none}"
	} else {
		settings += ", auth: {type: header, header: X-Key}, accounts: {" + s.account + ": {keys: [{value_env: ZERION_API_KEY}]}}"
	}
	text := fmt.Sprintf("providers:\n  %s: {%s, prefix: /api/, upstream: %q}\n", s.provider, settings, upstream)
	if budget := p.windowsYAML(s, true); budget != "" {
		text += "callers:\n  anonymous: {budgets: {" + s.provider + ": {" + budget + "}}}\n"
	}
	if p.preset != "" {
		return text
	}
	text += "plans:\n  drawn:\n    windows: {" + p.windowsYAML(s, false) + "}\n"
	if p.counters != "" {
		text += fmt.Sprintf("    counters: [{window: long%s, limit: %[2]s-Limit, remaining: %[2]s-Remaining, reset: %[2]s-Reset, format: seconds}]\n", s.suffix, p.counters+"long")
	}
	if p.hasEstimates() {
		return text + "    quantities: {output: {at: [usage.completion_tokens], estimate: {request: [max_tokens], else: 100}}}\n" +
			"    costs: [{path: '*', cost_per: {output: 1}}]\n"
	}
	text += "    costs:\n"
	for _, c := range p.calls[1:] {
		text += fmt.Sprintf("      - {path: %s, cost: %d}\n", c.path, c.cost)
	}
	return text + fmt.Sprintf("      - {path: '*', cost: %d}\n", p.calls[0].cost)
}

func (p plan) windowsYAML(s setup, budget bool) string {
	shapes := map[meter.Kind]string{meter.Bucket: "bucket", meter.Rolling: "rolling", meter.Periods: "period"}
	var all []string
	for i, w := range p.windows {
		per := w.length.String()
		if w.length == 0 {
			per = "month"
		}
		if w.budget == budget {
			all = append(all, fmt.Sprintf("%s: {limit: %d, per: %s, shape: %s}", w.name+s.suffix, s.limits[i], per, shapes[w.kind]))
		}
	}
	return strings.Join(all, ", ")
}
