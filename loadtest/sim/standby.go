package sim

import (
	"maps"
	"math/rand/v2"
	"slices"

	data "apiproxy.internal/dataplane/simapi"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/wire"
)

// RandomStandby is Random for what has standby shares: a thin bucket, or a sliding window of any
// size. Requests may wait, links fail in one direction, and nodes of 8555a26 come and go.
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
		c.Older = 1 + r.IntN(c.Nodes)
		for i := range c.Older {
			c.Faults = append(c.Faults, Fault{Start + r.Int64N(8*second), Release(i, true)})
		}
	}
	for range r.IntN(4) {
		at, i := Start+r.Int64N(9*second), r.IntN(c.Nodes)
		end := at + r.Int64N(4*second)
		c.Faults = append(c.Faults, [][]Fault{
			{{at, Deaf(i, true)}, {end, Deaf(i, false)}},
			{{at, Mute(i, true)}, {end, Mute(i, false)}},
			{{at, Release(i, false)}, {end, Release(i, true)}},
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

// Release restarts a node as the present release, or as 8555a26.
func Release(i int, present bool) func(*World) {
	return func(w *World) {
		n := w.nodes[i]
		if !n.up || n.left {
			return
		}
		if w.upgraded == nil {
			w.upgraded = map[string]bool{}
		}
		KillNode(i, false)(w)
		// A report that comes seconds after the next process began would prove that both run.
		w.at(max(w.now+second/2, n.arrives), func() {
			if !n.up {
				w.upgraded[n.id] = present
				maps.DeleteFunc(n.disk.Leases, func(_ string, s quota.Saved) bool { return s.Standby > 0 && !present }) // it has no capacity there
				file := n.draws
				if !present { // it neither reads nor writes that file
					n.draws = data.DrawFile{Holder: n.id}
				}
				RestartNode(i)(w)
				if !present {
					n.draws = file
				}
			}
		})
	}
}

func (w *World) isOlder(n *node) bool {
	if present, changed := w.upgraded[n.id]; changed {
		return !present
	}
	return slices.Contains(w.nodes[:min(w.Older, len(w.nodes))], n)
}

// asRelease is a report as the node's release sends it. A node that does not say that it knows
// standby shares gets no stamp, and without one behaves as 8555a26 does.
func (w *World) asRelease(n *node, r wire.Report) wire.Report {
	if !w.isOlder(n) {
		return r
	}
	r.IdleVersion = 0
	r.Limits = maps.Clone(r.Limits)
	for name, said := range r.Limits {
		if said.Stamp != 0 && r.Incarnation == n.name() {
			w.fail("release", "%s of 8555a26 was given a standby share of %s", n.id, name)
		}
		if r.Incarnation == n.name() {
			said.Pools, said.Backlog = false, 0
		}
		r.Limits[name] = said
	}
	if r.Incarnation != n.name() {
		return r
	}
	r.Periods = maps.Clone(r.Periods)
	for name, said := range r.Periods {
		if said.Standby != nil && said.Standby.Stamp != 0 {
			w.fail("release", "%s of 8555a26 was given a standby share of %s", n.id, name)
		}
		said.Standby, said.Carried, said.Corrected = nil, 0, 0
		said.Series, said.Earlier = 0, 0
		r.Periods[name] = said
	}
	return r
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
		// The bucket of older nodes earns by their clocks.
		more, _ := quota.Earned(m.w.fastest(m.most().Rate)-m.params.Rate(), window, 0)
		return m.sliding.admitted.since(now-window) - m.most().Capacity - more
	}
	m.bound.accrue(now)
	m.bound.level -= tokens
	return -m.bound.level
}
