package sim

import (
	"math/rand/v2"

	"apiproxy.internal/shared/config"
)

// RandomConcurrent is Random with max_concurrent. It checks the nodes' shares; the tests of whole nodes
// check the queue in front of them.
func RandomConcurrent(seed uint64) Config {
	c, _ := randomConcurrent(seed)
	return c
}

func randomConcurrent(seed uint64) (Config, *openRequests) {
	c, r := Random(seed), rand.New(rand.NewPCG(seed, 31))
	c.maxConcurrent = []int{1, 2, 4, 12, 40}[r.IntN(5)]
	c.Keep = 0 // A real leader keeps a silent node for longer than its share.
	o := &openRequests{most: c.maxConcurrent, takes: 200*ms + r.Int64N(second), demand: 0.5 + 2*r.Float64()}
	c.Faults = append(c.Faults, Fault{Start, o.begin})
	return c, o
}

func (w *World) setMaxConcurrent(doc *config.Document) {
	if p, found := doc.Providers[providerName]; found {
		p.MaxConcurrent = w.maxConcurrent
		doc.Providers[providerName] = p
	}
}

// openRequests is the load under max_concurrent, and the provider's count of it.
type openRequests struct {
	most   int     // that the provider accepts
	takes  int64   // on average
	demand float64 // as a multiple of the limit

	w      *World
	random *rand.Rand
	open   map[sender]int
}

// sender is one process of a node. Its requests end with it.
type sender struct {
	node        *node
	incarnation uint64
}

func (s sender) runs() bool { return s.node.up && !s.node.left && s.node.incarnation == s.incarnation }

func (o *openRequests) begin(w *World) {
	o.w, o.random, o.open = w, rand.New(rand.NewPCG(w.Seed, 32)), map[sender]int{}
	o.arrive()
}

func (o *openRequests) arrive() {
	w := o.w
	w.after(int64(o.random.ExpFloat64()*float64(o.takes)/o.demand/float64(w.maxConcurrent)), o.arrive)
	n := w.nodes[o.random.IntN(len(w.nodes))]
	s, deadline := sender{n, n.incarnation}, w.now+second
	o.after(0, s, func() { o.try(s, deadline, false) })
}

func (o *openRequests) after(d int64, s sender, do func()) {
	o.w.after(d, func() {
		o.w.handle(&s.node.process, func() {
			if s.runs() {
				do()
				o.w.signalled(s.node)
			}
		})
	})
}

func (o *openRequests) try(s sender, deadline int64, isWaiting bool) {
	shares, name := s.node.member.Sockets, config.ConcurrencyLimit(providerName)
	s.node.member.Touch()
	switch again, _ := shares.Take(name, o.w.maxConcurrent, isWaiting); {
	case again == nil:
		o.open[s]++
		o.check()
		o.after(o.random.Int64N(2*o.takes), s, func() {
			o.open[s]--
			shares.Release(name)
		})
	case o.w.now < deadline:
		o.after(20*ms, s, func() { o.try(s, deadline, true) })
	default:
		shares.GiveUp(name)
	}
}

func (o *openRequests) check() {
	sum := 0
	for s, open := range o.open {
		if s.runs() {
			sum += open
		}
	}
	if sum > o.most {
		o.w.fail("concurrent", "%d requests are open, and the provider accepts %d", sum, o.most)
	}
}
