// Package arrival has the patterns in which requests arrive, in the simulation and at real
// clusters. The seeds of the simulation depend on the order in which it draws random numbers.
package arrival

import (
	"math/rand/v2"
	"slices"
	"sort"
)

const (
	ms     = int64(1e6)
	second = 1000 * ms

	// LeadIn is how long a load runs before it pauses, or moves to one node.
	LeadIn = 3 * second
)

// Pattern describes a [Load]. Its times are nanoseconds.
type Pattern struct {
	Load         string  // the kind
	Rate         float64 // requests per second
	Demand, Peak float64 // multiples of Rate, before and after the pause

	Start, Length int64
	Pause         int64 // without requests after LeadIn; 0 = none
}

// Load is where requests arrive and when: a Poisson process over the nodes.
//
// uniform: all alike. zipf: node i gets 1/i. flap: each second 80 % of the load
// jumps to a random fifth of the nodes. burst: half of it comes as 50 ms spikes
// on one random node, every half second. shift: half way through the whole load
// moves from the first half of the nodes to the second. hop: all of it is at one node,
// each second at another. one: after three seconds all of it is at one node that had none.
// last: all of it is at the last node from the beginning.
type Load struct {
	c       Pattern
	random  *rand.Rand
	count   func() int
	weights []float64 // cumulative
	nodes   int
	half    bool
	base    float64 // requests per nanosecond, spikes apart
	t       float64 // of the newest ordinary request
	ahead   int64   // the same, while it is not given out yet
	jump    int64   // next flap
	spike   int64   // next spike
	spikes  []int64
	target  int
}

// New begins a load over as many nodes as count returns at each request.
func New(c Pattern, random *rand.Rand, count func() int) *Load {
	l := &Load{
		c: c, count: count, random: random,
		t: float64(c.Start), jump: c.Start + second, spike: c.Start + second/2,
		base: c.Rate / 1e9 * c.Demand,
	}
	if c.Load == "burst" {
		l.base /= 2
	}
	l.weigh(nil)
	return l
}

// Next is the next request.
func (l *Load) Next() (t int64, node int, ok bool) {
	if l.ahead == 0 {
		l.t += l.random.ExpFloat64() / l.base
		if l.c.Pause > 0 && !l.half && l.t >= float64(l.c.Start+LeadIn) {
			l.half = true
			l.t, l.base = float64(l.c.Start+LeadIn+l.c.Pause), l.base/l.c.Demand*l.c.Peak
			l.weigh(nil)
		}
		l.ahead = int64(l.t)
	}
	if l.c.Load == "burst" && l.ahead >= l.spike && len(l.spikes) == 0 {
		l.makeSpike()
		l.spike += second / 2
	}
	if len(l.spikes) > 0 && l.spikes[0] <= l.ahead {
		t, l.spikes = l.spikes[0], l.spikes[1:]
		return t, l.target, t < l.c.Start+l.c.Length
	}
	t, l.ahead = l.ahead, 0
	return t, l.pick(t), t < l.c.Start+l.c.Length
}

func (l *Load) pick(t int64) int {
	if n := l.count(); n != l.nodes {
		l.weigh(nil)
	}
	if l.c.Load == "flap" && t >= l.jump {
		l.jump += second
		l.weigh(l.random.Perm(l.nodes)[:max(l.nodes/5, 1)])
	}
	if l.c.Load == "hop" && t >= l.jump {
		l.jump += second
		l.weigh([]int{int(t/second) % l.nodes})
	}
	if l.c.Load == "one" && l.c.Pause == 0 && !l.half && t >= l.c.Start+LeadIn {
		l.half = true
		l.weigh(nil)
	}
	if l.c.Load == "shift" && !l.half && t >= l.c.Start+l.c.Length/2 {
		l.half = true
		l.weigh(nil)
	}
	return sort.SearchFloat64s(l.weights, l.random.Float64()*l.weights[l.nodes-1])
}

func (l *Load) weigh(hot []int) {
	l.nodes = max(l.count(), 1)
	l.weights = make([]float64, l.nodes)
	sum := 0.0
	for i := range l.weights {
		x := 1.0
		switch l.c.Load {
		case "one":
			if l.half && i != l.nodes-1 || !l.half && i == l.nodes-1 {
				x = 0
			}
		case "last":
			if i != l.nodes-1 {
				x = 0
			}
		case "hop":
			if len(hot) == 0 && i > 0 || len(hot) > 0 && i != hot[0] {
				x = 0
			}
		case "zipf":
			x = 1 / float64(i+1)
		case "flap":
			if slices.Contains(hot, i) {
				x += 4 * float64(l.nodes) / float64(len(hot))
			}
		case "shift":
			if (i < l.nodes/2) == l.half {
				x = 0
			}
		}
		sum += x
		l.weights[i] = sum
	}
}

func (l *Load) makeSpike() {
	const length = 50 * ms
	l.target = l.random.IntN(l.nodes)
	total := l.c.Rate * l.c.Demand
	for range int(total / 4) {
		l.spikes = append(l.spikes, l.spike+l.random.Int64N(length))
	}
	slices.Sort(l.spikes)
}
