package sim

import (
	"math/rand/v2"
	"slices"

	"apiproxy.internal/shared/config"
)

// RandomStandby is Random for what has standby shares: a thin bucket, or a sliding window of any
// size. Requests may wait, links fail in one direction, and nodes are upgraded and rolled back.
func RandomStandby(seed uint64) Config {
	r := rand.New(rand.NewPCG(seed, 7))
	x := &Window{
		Limit: []int64{2, 3, 5, 10, 30, 100, 600}[r.IntN(7)],
		Per:   []int64{second, second, 2 * second}[r.IntN(3)],
		Shape: []string{config.ShapeBucket, config.ShapeRolling, config.ShapeRolling}[r.IntN(3)],
		Costs: []int64{1},
	}
	for range r.IntN(3) {
		x.Costs = append(x.Costs, 1+r.Int64N(x.Limit))
	}
	return withStandbyFaults(r, seed, x)
}

// RandomStandbyPeriod is RandomStandby for a period, with several boundaries in the run or none.
func RandomStandbyPeriod(seed uint64) Config {
	r := rand.New(rand.NewPCG(seed, 8))
	x := &Window{
		Limit: []int64{10, 30, 100, 600, 5000}[r.IntN(5)],
		Per:   []int64{2, 3, 5, 20}[r.IntN(4)] * second,
		Hold:  r.Int64N(2) * (1 + r.Int64N(5)) * second,
		Shape: config.ShapePeriod,
		Costs: []int64{1},
	}
	for range r.IntN(3) {
		x.Costs = append(x.Costs, 1+r.Int64N(x.Limit/5))
	}
	return withStandbyFaults(r, seed, x)
}

func withStandbyFaults(r *rand.Rand, seed uint64, x *Window) Config {
	c := random(seed, x)
	c.NoPark, c.Provider, c.MaxWait = false, nil, r.Int64N(2)*r.Int64N(3*second)
	c.Faults = slices.Clip(c.Faults)
	if r.IntN(3) == 0 {
		for i := range 1 + r.IntN(c.Nodes) {
			c.Faults = append(c.Faults, Fault{Start + r.Int64N(8*second), Replace(i)})
		}
	}
	for range r.IntN(4) {
		at, i := Start+r.Int64N(9*second), r.IntN(c.Nodes)
		end := at + r.Int64N(4*second)
		c.Faults = append(c.Faults, [][]Fault{
			{{at, Deaf(i, true)}, {end, Deaf(i, false)}},
			{{at, Mute(i, true)}, {end, Mute(i, false)}},
			{{at, Replace(i)}, {end, Replace(i)}},
			{{at, NewLeader}, {at, Loyal(i, true)}, {end, Loyal(i, false)}},
		}[r.IntN(4)]...)
	}
	return c
}

// Deaf loses all that is sent to a node, while its reports arrive.
func Deaf(i int, deaf bool) func(*World) { return func(w *World) { w.nodes[i].deaf = deaf } }

// Loyal lets a node reach only the leader before the newest.
func Loyal(i int, loyal bool) func(*World) {
	return func(w *World) {
		w.nodes[i].only = nil
		if loyal && len(w.leaders) > 1 {
			w.nodes[i].only = w.leaders[len(w.leaders)-2]
		}
	}
}

// Replace kills a node and starts it again, as an upgrade does.
func Replace(i int) func(*World) {
	return func(w *World) {
		n := w.nodes[i]
		if !n.up || n.left {
			return
		}
		KillNode(i, false)(w)
		// A report that comes seconds after the next process began would prove that both run.
		w.at(max(w.now+second/2, n.arrives), func() {
			if !n.up {
				RestartNode(i)(w)
			}
		})
	}
}

// slidingMeter has what one central sliding window has admitted, and what the nodes have.
type slidingMeter struct{ ideal, admitted history }

// history are the admissions of the last window. It shares no arithmetic with the planes.
type history struct {
	at, tokens []int64
	sum        int64
}

func (h *history) since(then int64) int64 {
	for len(h.at) > 0 && h.at[0] <= then {
		h.sum, h.at, h.tokens = h.sum-h.tokens[0], h.at[1:], h.tokens[1:]
	}
	return h.sum
}

func (h *history) add(now, tokens int64) {
	h.at, h.tokens, h.sum = append(h.at, now), append(h.tokens, tokens), h.sum+tokens
}

// idealTakes reports whether one central limit without delay or margin admits a request.
func (m *meter) idealTakes(tokens int64) bool {
	now := m.w.now
	if window := m.params.Window; window > 0 {
		fits := m.sliding.ideal.since(now-window)+tokens <= m.params.Capacity()
		if fits {
			m.sliding.ideal.add(now, tokens)
		}
		return fits
	}
	m.ideal.accrue(now)
	fits := m.ideal.level >= tokens
	if fits {
		m.ideal.level -= tokens
	}
	return fits
}

// excess counts an admission, and is by how much the worst window that ends now is exceeded.
func (m *meter) excess(tokens int64) int64 {
	now := m.w.now
	if window := m.params.Window; window > 0 {
		m.sliding.admitted.add(now, tokens)
		return m.sliding.admitted.since(now-window) - m.most().Capacity
	}
	m.bound.accrue(now)
	m.bound.level -= tokens
	return -m.bound.level
}
