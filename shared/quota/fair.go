package quota

import (
	"cmp"
	"maps"
	"math"
	"slices"
)

// Callers compete for a limit only while it refuses. A Divider then paces those that want more
// than their part, so that a small reserve is left for the others. It only ever refuses more, so
// the limit's bound does not depend on it, and none of its state is stored.

const (
	// Remember is how long after its last request a caller still counts as a competitor.
	Remember = 60 * Second
	// MaxFlows bounds the pairs of node and caller that are paced at one limit.
	MaxFlows = 1 << 14
	// Unpaced is the rate of a caller that has no competitor.
	Unpaced = -1
)

// Shape describes a limit to a Divider.
type Shape struct {
	Rate     int64 `json:"r"`           // micro-tokens per second, on average
	Capacity int64 `json:"c"`           // micro-tokens
	Usual    int64 `json:"u"`           // the cost of a request
	Window   int64 `json:"w,omitempty"` // the length of a sliding window or a period; 0 = a bucket
	Resets   bool  `json:"p,omitempty"` // it is a period
}

// Flow is one caller's demand at one node, in micro-tokens.
type Flow struct {
	Caller  string `json:"c"`
	Rank    int    `json:"k,omitempty"` // a higher one is served first
	Offered int64  `json:"o,omitempty"` // since the last report
	Backlog int64  `json:"b,omitempty"` // waiting
}

// Contention is what a node reports of a limit that refuses, there or elsewhere.
type Contention struct {
	Shape    Shape  `json:"s"`
	Flows    []Flow `json:"f,omitempty"`
	Refusing bool   `json:"x,omitempty"` // since the last report
	Queued   int64  `json:"q,omitempty"` // the cost of waiting requests that are not held back
}

// Division tells a node whom to pace. The zero value ends all pacing.
type Division struct {
	Active bool `json:"a,omitempty"`
	// Rates are in micro-tokens per second at that node. Other callers go first, unless their
	// rank is below Floor: nothing is left for those.
	Rates map[string]int64 `json:"r,omitempty"`
	Floor int              `json:"f,omitempty"`
	Burst int64            `json:"b,omitempty"` // for how long a paced caller may save up
}

// Divider shares one limit among callers: by rank, and within a rank max-min fairly. The zero
// value is ready. Not safe for simultaneous use.
type Divider struct {
	shape   Shape
	nodes   map[string]*nodeFlows
	flows   int
	until   int64 // the end of the contention
	divided int64 // the time of the last division
	floor   int
}

type nodeFlows struct {
	heard, queued int64
	flows         map[string]*flow
}

type flow struct {
	rank        int
	demand      float64 // micro-tokens per second, as of at
	backlog     float64
	at, active  int64
	paced       bool
	rate, usage float64 // usage is demand with backlog
}

// competitor is the flows of one caller.
type competitor struct {
	name   string
	rank   int
	demand float64
	flows  []*flow
}

// time is how long the limit takes for so many usual requests, in seconds within bounds.
func (s Shape) time(requests, least, most float64) float64 {
	return min(max(requests*float64(s.Usual)/float64(s.Rate), least), most)
}

// span is over how many seconds demand is averaged. What is given away of a period because the
// estimate has dipped does not come back, so there it is longer.
func (s Shape) span() float64 {
	if s.Resets {
		return max(float64(s.Window)/Second/2, s.time(50, 0.5, 60))
	}
	return s.time(50, 0.5, 60)
}

// settle is in how many seconds a surplus is handed out. Slots come back as they were taken, so
// those of a sliding window are spread over it.
func (s Shape) settle(left int64) float64 {
	t := s.time(2, 0.25, 10)
	if s.Resets {
		return max(min(t, float64(left)/Second/2), float64(Tick)/Second)
	}
	return max(t, float64(s.Window)/Second/2)
}

// reserve is what is kept free for callers that want so much together and are not paced.
// Without one the limit itself would refuse those that are, and not evenly.
func (s Shape) reserve(demand float64, left int64, nodes int) float64 {
	one, capacity := float64(s.Usual), float64(s.Capacity)
	if s.Resets {
		rest := float64(left) / Second
		if demand == 0 {
			return 0
		}
		return demand*rest + 3*math.Sqrt(demand*rest*one) + one*min(rest/s.settle(Forever), 1)
	}
	most := capacity / 2
	if s.Window > 0 { // a free slot is a lost one
		most = capacity / 20
	}
	inHand := 2*one*float64(nodes) + float64(s.Rate)*(Tick+2*Delay)/Second
	return min(inHand+3*math.Sqrt(demand*s.settle(left)*one), most)
}

// Contended reports whether the limit has refused lately.
func (d *Divider) Contended(now int64) bool { return now < d.until }

// Idle reports whether the Divider remembers nothing of use.
func (d *Divider) Idle(now int64) bool { return now > d.until+Remember }

// Report takes in what a node says.
func (d *Divider) Report(now int64, node string, c Contention) {
	s := c.Shape
	d.shape = Shape{max(clamp(s.Rate, MaxDemand), 1), clamp(s.Capacity, MaxCapacity), max(clamp(s.Usual, MaxCapacity), 1), clamp(s.Window, maxWindow), s.Resets}
	span := d.shape.span()
	if c.Refusing {
		if !d.Contended(now) {
			d.divided = now - Tick
		}
		d.until = now + int64(max(2, span/4)*Second)
	}
	if d.nodes == nil {
		d.nodes = map[string]*nodeFlows{}
	}
	n := d.nodes[node]
	if n == nil {
		n = &nodeFlows{flows: map[string]*flow{}}
		d.nodes[node] = n
	}
	n.heard, n.queued = now, clamp(c.Queued, MaxCapacity)
	for _, f := range n.flows {
		f.backlog = 0
	}
	for _, said := range c.Flows {
		f := n.flows[said.Caller]
		if f == nil && d.flows < MaxFlows {
			f = &flow{at: now}
			n.flows[said.Caller], d.flows, d.divided = f, d.flows+1, now-Tick
		}
		if f != nil {
			f.fade(now, span)
			// The bound lets the estimate fall soon after a flood has stopped.
			f.demand = min(f.demand+float64(max(said.Offered, 0))/span, 2*float64(d.shape.Rate))
			f.rank, f.backlog, f.active = said.Rank, float64(clamp(said.Backlog, MaxCapacity)), now
		}
	}
}

func (f *flow) fade(now int64, span float64) {
	f.demand *= math.Exp(-float64(max(now-f.at, 0)) / Second / span)
	f.at = now
}

// Division is what a node has to do. spare is what can be taken in the whole cluster, and left
// the rest of a period.
func (d *Divider) Division(now int64, node string, spare, left int64) Division {
	if !d.Contended(now) {
		return Division{}
	}
	if now-d.divided >= Tick/2 {
		d.divide(now, float64(spare), left)
	}
	x := Division{Active: true, Floor: d.floor, Burst: int64(d.shape.settle(left) * Second)}
	if n := d.nodes[node]; n != nil {
		for name, f := range n.flows {
			if f.paced {
				if x.Rates == nil {
					x.Rates = map[string]int64{}
				}
				x.Rates[name] = int64(min(f.rate, MaxDemand))
			}
		}
	}
	return x
}

func (d *Divider) divide(now int64, spare float64, left int64) {
	all, queued := d.competitors(now)
	d.divided, d.floor = now, math.MinInt8
	var modest float64
	var greedy []*competitor
	fill(all, float64(d.shape.Rate), func(c *competitor, level float64, _ bool) {
		if c.demand <= level && level > 0 {
			modest += max(c.demand, 1)
			c.pace(false, 0)
		} else {
			greedy = append(greedy, c)
		}
	})
	if len(all) == 1 && len(greedy) == 1 {
		d.floor = all[0].rank
		all[0].pace(true, Unpaced)
		return
	}
	settle := d.shape.settle(left)
	if d.shape.Resets && len(greedy) > 1 { // else the fastest one has spent the period before the others come
		settle = max(settle, 0.9*float64(left)/Second)
	}
	budget := (spare - queued - d.shape.reserve(modest, left, len(d.nodes))) / settle
	if !d.shape.Resets {
		budget += float64(d.shape.Rate) - modest
	}
	fill(greedy, max(budget, 0), func(c *competitor, level float64, exhausted bool) {
		c.pace(true, level)
		if exhausted {
			d.floor = max(d.floor, c.rank)
		}
	})
}

// competitors lists the callers by rank, and then the smallest first. It forgets those that are idle.
func (d *Divider) competitors(now int64) (all []*competitor, queued float64) {
	byName, span := map[string]*competitor{}, d.shape.span()
	for _, id := range slices.Sorted(maps.Keys(d.nodes)) { // sums have to repeat in a simulation
		n := d.nodes[id]
		heard := now-n.heard < StandbyAfter
		if heard {
			queued += float64(n.queued)
		}
		for name, f := range n.flows {
			if now-f.active > Remember {
				delete(n.flows, name)
				d.flows--
				continue
			}
			f.fade(now, span)
			if !heard {
				f.backlog = 0
			}
			c := byName[name]
			if c == nil {
				c = &competitor{name: name, rank: f.rank}
				byName[name], all = c, append(all, c)
			}
			f.usage = f.demand + f.backlog/span
			c.demand, c.flows = c.demand+f.usage, append(c.flows, f)
		}
		if len(n.flows) == 0 && !heard {
			delete(d.nodes, id)
		}
	}
	slices.SortFunc(all, func(a, b *competitor) int {
		return cmp.Or(cmp.Compare(b.rank, a.rank), cmp.Compare(a.demand, b.demand), cmp.Compare(a.name, b.name))
	})
	return all, queued
}

// fill divides an amount among sorted competitors, and tells each the most that one of its rank
// may have, and whether that rank takes all that is left.
func fill(all []*competitor, amount float64, tell func(c *competitor, level float64, exhausted bool)) {
	for len(all) > 0 {
		n := slices.IndexFunc(all, func(c *competitor) bool { return c.rank != all[0].rank })
		if n < 0 {
			n = len(all)
		}
		var level float64
		for i, c := range all[:n] {
			level = amount / float64(n-i)
			amount -= min(c.demand, level)
		}
		for _, c := range all[:n] {
			tell(c, level, amount <= 0)
		}
		all = all[n:]
	}
}

// pace spreads a caller's rate over its nodes as its demand is.
func (c *competitor) pace(paced bool, rate float64) {
	for _, f := range c.flows {
		f.paced, f.rate = paced, rate
		if rate > 0 && c.demand > 0 {
			f.rate *= f.usage / c.demand
		}
	}
}
