package sim

import (
	"fmt"
	"math/rand/v2"
	"time"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/status"
)

// Window is a window of a provider's account. Requests take units from it.
type Window struct {
	Limit int64 // units
	Per   int64 // nanoseconds, whole milliseconds
	Shape string
	Costs []int64 // what requests cost, in units, each as often as the others

	Hold         int64 // 0 = the default, as is an empty OnDisconnect
	OnDisconnect string

	Budget bool // it is a caller's instead
}

const windowProvider = "plans"

// configure writes the window into a document as an operator does.
func (x *Window) configure(doc *config.Document) {
	costs := ""
	for i, cost := range x.Costs {
		costs += fmt.Sprintf("{rpc: m%d, cost: %d}, ", i, cost)
	}
	settings := "shape: " + x.Shape
	if x.Hold > 0 {
		settings += ", hold: " + time.Duration(x.Hold).String()
	}
	if x.OnDisconnect != "" {
		settings += ", on_disconnect: " + x.OnDisconnect
	}
	windows := fmt.Sprintf("{units: {limit: %d, per: %s, %s}}", x.Limit, time.Duration(x.Per), settings)
	if x.Budget {
		if err := config.Decode([]byte("job: {budgets: {"+windowProvider+": "+windows+"}}"), "callers", &doc.Callers); err != nil {
			panic("sim: " + err.Error())
		}
		windows = "{unused: {limit: 1G, per: 1s}}"
	}
	text := fmt.Sprintf("%s: {windows: %s, costs: [%s]}", windowProvider, windows, costs)
	if err := config.Decode([]byte(text), "plans", &doc.Plans); err != nil {
		panic("sim: " + err.Error())
	}
	if doc.Providers == nil {
		doc.Providers = make(map[string]config.Provider)
	}
	doc.Providers[windowProvider] = config.Provider{Plan: windowProvider}
}

// compiled is the window as both planes see it.
func (x *Window) compiled() config.Window {
	doc := new(config.Document)
	x.configure(doc)
	return doc.Windows()[0]
}

// mean is what a request costs on average.
func (x *Window) mean() float64 {
	sum := int64(0)
	for _, cost := range x.Costs {
		sum += cost
	}
	return float64(sum) / float64(len(x.Costs))
}

// windowParams are those of a window that is a bucket.
func windowParams(w config.Window) quota.Params {
	return quota.Params{Num: w.Num, Den: w.Den, Burst: int64(w.Burst / config.Unit), Hold: int64(w.Hold), OnDisconnect: quota.OnDisconnect(w.OnDisconnect),
		Window: int64(w.Sliding), Slots: int64(w.Most / config.Unit)}
}

// perSecond is how many requests come in a second at a demand of 1.
func (c *Config) perSecond() float64 {
	if c.Window != nil {
		return float64(c.Window.Limit) / float64(c.Window.Per) * 1e9 / c.Window.mean()
	}
	return float64(c.Params.Rate()) / 1e9
}

// costs are what requests cost, the same for the same seed.
func (c *Config) costs() func() int64 {
	if c.Window == nil {
		return func() int64 { return 1 }
	}
	random := rand.New(rand.NewPCG(c.Seed, 4))
	return func() int64 { return c.Window.Costs[random.IntN(len(c.Window.Costs))] }
}

// midnight is the time of day at the beginning of a run.
var midnight = time.Unix(1_800_000_000, 0)

// timeOfDay is that of all leaders.
func (w *World) timeOfDay() time.Time { return midnight.Add(time.Duration(w.now)) }

// total compares what is spent of each period with one central counter.
type total struct {
	w      *World
	window config.Window
	limit  int64
	// released are the largest promises that were given to others, by node and file; see excuseReleased.
	// Idle shares count like them.
	released map[[2]string]int64
	ideal    map[int64]int64 // units by period
	spent    map[int64]int64 // by the number of the tokens that were taken
	seen     map[int64]int64 // by the time of day, as the provider counts
}

func (w *World) newTotal(x config.Window) *total {
	return &total{w: w, released: map[[2]string]int64{}, window: x, limit: int64(x.Limit / config.Unit), ideal: map[int64]int64{}, spent: map[int64]int64{}, seen: map[int64]int64{}}
}

func (t *total) period() int64 { return t.window.Calendar.Period(t.w.timeOfDay()).Number }

func (t *total) offer(cost int64) {
	t.w.result.Offered++
	if p := t.period(); t.ideal[p]+cost <= t.limit {
		t.ideal[p] += cost
		t.w.result.Ideal++
	}
}

func (t *total) admit(n *node, cost int64) {
	t.w.result.Admitted++
	number, p := n.member.Periods.Period(n.look(), t.window).Status(n.look()).Number, t.period()
	t.excuseIdleShare(n)
	t.spent[number] += cost
	t.seen[p] += cost
	if t.spent[number] > t.limit+t.excused() {
		t.w.fail("period", "%d of %d units were spent in period %d", t.spent[number], t.limit, number)
	}
	// A node that was stopped together with its clocks cannot know that the period is over.
	if t.seen[p] > t.limit+t.excused() && n.paused == 0 {
		t.w.fail("boundary", "%d of %d units were spent from %d on", t.seen[p], t.limit, p)
	}
}

// excuseIdleShare allows what docs/internals/limit-model.md gives up for a budget: a node that has
// recorded a share which the store does not withhold may exceed it by that, and by 1/(2N) at most.
func (t *total) excuseIdleShare(n *node) {
	recorded := n.draws.Windows[t.window.Name]
	if t.window.Caller == "" || recorded.Promise.Hold == 0 {
		return
	}
	var stored quota.Promise
	if entries := t.w.store.periods[t.window.Name].Record.Promises; entries != nil {
		for _, e := range *entries {
			if e.Node == n.id && e.Holder == n.draws.Holder {
				stored = e.Promise
			}
		}
	}
	beyond := max(recorded.Promise.Ceiling-max(stored.Ceiling, recorded.Counted), recorded.Promise.Next-stored.Next)
	key := [2]string{n.id, "idle share"}
	t.released[key] = max(t.released[key], min(beyond, int64(t.window.Limit)/(2*t.w.fewestNodes())))
}

// fewestNodes is the least N that a leader can have told the nodes.
func (w *World) fewestNodes() int64 {
	nodes := w.Nodes
	for _, m := range w.store.members {
		if m.State == status.Gone {
			nodes--
		}
	}
	return int64(max(nodes, 1))
}

// refuse looks whether a refused request could have been served: what it costs is left,
// and nobody else has got it a moment later.
func (t *total) refuse(cost int64) {
	p := t.period()
	if t.seen[p]+cost > t.limit {
		return
	}
	t.w.after(4*quota.Delay, func() {
		if t.seen[p]+cost <= t.limit {
			t.w.result.Wrongly++
		}
	})
}

// use is how much of what the central counter admits was spent, in per cent. A request
// that waits at a boundary may count in another period there.
func (t *total) use() float64 {
	var spent, ideal int64
	for p := range t.ideal {
		spent, ideal = spent+t.seen[p], ideal+t.ideal[p]
	}
	return 100 * float64(spent) / float64(max(ideal, 1))
}
