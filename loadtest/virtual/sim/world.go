// Package sim runs the real leaders and the real members of nodes together in virtual
// time: limits, breakers, purges and the configuration, over one network that loses,
// repeats, delays and reorders messages, with clocks that differ and machines that
// sleep, and processes that crash, stop and come back. It checks at every step what
// docs/internals/limit-model.md and docs/internals/cluster-protocol.md promise, and measures how much of a limit is used.
// A run is a function of its Config: the same seed gives the same run.
package sim

import (
	"math/rand/v2"

	control "apiproxy.internal/controlplane/simapi"
	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/wire"
)

const (
	ms     = int64(1e6)
	second = int64(1e9)
)

// Config is one run. Times in nanoseconds of true time, from 0.
type Config struct {
	Kind     Kind
	Nodes    int
	Params   quota.Params
	Demand   float64 // offered load as a multiple of the rate
	Load     string  // uniform, zipf, flap, burst, shift, hop, one
	Length   int64   // of the load; it begins at Start
	Pause    int64   // see Pauses; 0 = the load does not pause
	DelayMin int64   // one way
	DelayMax int64
	Seed     uint64

	Loss, Twice, Late float64 // probability of each for a single message; late = up to 5 s
	Uneven            bool    // nine messages in ten take a twentieth of their delay: the others are overtaken
	Encoded           bool    // messages go through their encoding, as on the wire
	Drift             bool    // clocks run up to 1/2000 too fast or too slow
	NoPark            bool    // refused requests never wait
	MaxWait           int64   // for how long they wait for their turn
	Broken            bool    // the leader frees a cut when it asks for it: the negative control
	CheckEvery        int64   // 0 = never
	Faults            []Fault
	From, To          int64 // the window that Result.During is about

	LostAfter int64 // cluster.lost_after; 0 = it is not set
	Gossips   bool  // nodes gossip, as they do where NATS outlasts a leader

	Callers  []Caller      // nil = requests are not told apart
	Window   *Window       // that requests take from in place of the limit; nil = there is none
	Side     *quota.Params // of a second limit, which no request takes from; nil = there is none
	Provider *Provider     // with a circuit breaker; nil = there is none
	Keep     int64         // how long a node that is gone stays listed; 0 = as in reality
	// Calm is when the last fault has ended. Whatever was lost by then is found again
	// by the end of the run, or somebody starves. 0 = that is not looked at.
	Calm    int64
	longest int64 // hold of the limits that the faults bring

	maxConcurrent int // of Provider; 0 = it is not set
}

// Start is when the load begins; nodes join before.
const Start = 2 * second

// Fault happens at a moment of the run.
type Fault struct {
	At int64
	Do func(*World)
}

// World is a run in progress.
type World struct {
	Config
	now    int64
	queue  events
	random *rand.Rand

	nodes   []*node
	leaders []*leader // the last one leads, the others may not know it yet
	store   store

	messages int
	result   Result
	meters   map[string]*meter // of each limit that there ever was
	names    []string          // the same, in order
	reported int64             // when a report last named the limit that requests take from
	total    *total            // of Config.Window, if that has periods
	provider provider
	callers  []*caller
}

// store is what is durable.
type store struct {
	epoch     uint64
	members   map[string]wire.Member
	periods   map[string]control.StoredPeriod
	history   []*revision // of the configuration
	breaker   *wire.BreakerEntry
	hold      *wire.Hold
	closures  wire.StoredClosures
	gossip    map[string]storedGossip
	purges    []wire.Purge
	ordered   map[string]int64 // when each purge was
	truncated bool             // the history no longer begins with the first revision
	down      bool             // NATS is there, and what is stored is out of reach
	flushTime int64            // of each write of a period
}

func (w *World) at(t int64, do func()) {
	w.queue.push(max(t, w.now), do)
}

func (w *World) after(d int64, do func()) { w.at(w.now+d, do) }

// runTo runs all events up to t.
func (w *World) runTo(t int64) {
	for len(w.queue.list) > 0 && w.queue.list[0].at <= t {
		e := w.queue.pop()
		w.now = e.at
		e.do()
	}
	w.now = t
}

// New starts a leader and the nodes. Only what is done to the world happens then, and
// the requests to Config.Provider.
func New(c Config) *World {
	w := &World{Config: c, random: rand.New(rand.NewPCG(c.Seed, 1)), meters: make(map[string]*meter)}
	w.store.members, w.store.ordered = make(map[string]wire.Member), make(map[string]int64)
	w.store.periods = make(map[string]control.StoredPeriod)
	w.store.gossip = make(map[string]storedGossip)
	w.begin()
	w.StartLeader()
	for range c.Nodes {
		w.AddNode()
	}
	for _, f := range c.Faults {
		w.at(f.At, func() { f.Do(w) })
	}
	if c.CheckEvery > 0 {
		var check func()
		check = func() { w.check(); w.after(c.CheckEvery, check) }
		w.at(1, check)
	}
	w.visit()
	return w
}

// Run runs a Config with its load to the end.
func Run(c Config) Result { return New(c).Run() }

// Run runs a new World with its load to the end.
func (w *World) Run() Result {
	c := w.Config
	next, cost, lots := newLoad(c, w.nodeCount), c.costs(), rand.New(rand.NewPCG(c.Seed, 8))
	for {
		t, n, ok := next.Next()
		if !ok {
			break
		}
		w.runTo(t)
		if from, n, ok := w.pickCaller(lots, n); ok {
			w.requestFrom(from, n, cost())
		}
	}
	w.runTo(Start + c.Length)
	if c.Calm > 0 {
		w.starving()
	}
	return w.finish()
}

// nodeCount is how many nodes the balancer knows.
func (w *World) nodeCount() int {
	n := 0
	for _, x := range w.nodes {
		if x.balanced {
			n++
		}
	}
	return n
}

func (w *World) find(id string) *node {
	for _, n := range w.nodes {
		if n.id == id {
			return n
		}
	}
	return nil
}
