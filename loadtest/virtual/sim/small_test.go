package sim

import (
	"fmt"
	"testing"

	"apiproxy.internal/shared/config"
)

// The windows of the shipped plans. Alchemy's rare expensive request is what makes its bucket thin.
var (
	etherscanSecond = Window{Limit: 3, Per: second, Shape: config.ShapeRolling, Costs: []int64{1}}
	zerionSecond    = Window{Limit: 10, Per: second, Shape: config.ShapeRolling, Costs: []int64{1}}
	zerionDay       = Window{Limit: 2000, Per: 24 * 3600 * second, Shape: config.ShapePeriod, Costs: []int64{1}}
	alchemyBucket   = Window{Limit: 3000, Per: 10 * second, Shape: config.ShapeBucket, Costs: []int64{26, 26, 3000}}
	coinGeckoMinute = Window{Limit: 100, Per: 60 * second, Shape: config.ShapePeriod, Costs: []int64{1}}
)

// noTraffic is a rate at which no request arrives during a test.
const noTraffic = 1e-9

// smallPlan is a cluster whose requests all cost the first of a window's costs, and wait up to 5 s.
type smallPlan struct {
	*World
	t *testing.T
}

func startSmallPlan(t *testing.T, window Window, nodes int, seed uint64) smallPlan {
	t.Helper()
	skipUnderRace(t)
	c := Base()
	c.Nodes = nodes
	c.Window = &window
	c.Seed = seed
	c.MaxWait = 5 * second
	c.Length = 400 * second
	p := smallPlan{New(c), t}
	p.runTo(Start)
	return p
}

// offer sends random requests at a rate per second for a time. It returns how many it sent, and
// how many were served in that time.
func (p smallPlan) offer(spread string, rate float64, length int64) (offered, served float64) {
	p.t.Helper()
	c := p.Config
	c.Load = spread
	c.Demand = rate / c.perSecond()
	c.Length = length
	c.Seed += uint64(p.now)
	begin := p.now
	before := p.served()
	requests := newLoad(c, p.nodeCount)
	for {
		at, node, ok := requests.Next()
		if !ok {
			break
		}
		p.runTo(begin + at - Start)
		p.request(node, p.Window.Costs[0])
		offered++
	}
	p.runTo(begin + length)
	if p.result.First != "" {
		p.t.Fatal(p.result.First)
	}
	return offered, p.served() - before
}

func (p smallPlan) served() (sum float64) {
	for _, n := range p.nodes {
		sum += float64(n.admitted)
	}
	return sum
}

// servedWithoutLeader kills the leader, and returns the part of the requests that is served then.
func (p smallPlan) servedWithoutLeader(spread string, rate float64, length int64) float64 {
	p.t.Helper()
	waiting := 0.0
	for _, n := range p.nodes {
		waiting += float64(len(n.asks))
	}
	KillLeader(p.World)
	offered, served := p.offer(spread, rate, length)
	_, late := p.offer(spread, noTraffic, p.MaxWait)
	return (served + late) / (waiting + offered)
}

func atLeast(t *testing.T, got, want float64) {
	t.Helper()
	t.Logf("%.3f", got)
	if got < want {
		t.Errorf("%.3f, want at least %.3f", got, want)
	}
}

func TestSmallWindowIsUsedByAnyNumberOfNodes(t *testing.T) {
	for nodes, want := range map[int]float64{1: 0.95, 2: 0.95, 3: 0.95, 4: 0.88, 6: 0.88, 10: 0.88} {
		for _, spread := range []string{"uniform", "zipf", "last"} {
			t.Run(fmt.Sprint(nodes, " nodes, ", spread), func(t *testing.T) {
				p := startSmallPlan(t, etherscanSecond, nodes, 1)
				p.offer(spread, 4, 10*second)
				_, served := p.offer(spread, 4, 120*second)
				atLeast(t, served/(3*120), want)
			})
		}
	}
}

func TestSilentNodeCostsOnlyItsSlots(t *testing.T) {
	for _, nodes := range []int{3, 4, 10} {
		t.Run(fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			p := startSmallPlan(t, etherscanSecond, nodes, 1)
			p.offer("uniform", 4, 20*second)
			KillNode(0, false)(p.World)
			Join(p.World)
			p.offer("uniform", 4, 5*second)
			_, served := p.offer("uniform", 4, 60*second)
			atLeast(t, served/(2*60), 0.95)
		})
	}
}

func TestExpensiveRequestIsServedBesideASilentNode(t *testing.T) {
	p := startSmallPlan(t, Window{Limit: 30, Per: second, Shape: config.ShapeRolling, Costs: []int64{1}}, 3, 1)
	KillNode(2, false)(p.World)
	p.runTo(p.now + 5*second)
	job(p.World, 0, 80, 1, 100*ms)
	if job(p.World, 1, 1, 20, 2500*ms) != 1 || p.result.First != "" {
		t.Errorf("a request for all slots of the live nodes is not served; %s", p.result.First)
	}
}

// A node's share is withheld while it is silent, so the busiest one must not own every slot.
func TestSilentBusiestNodeLeavesASlot(t *testing.T) {
	p := startSmallPlan(t, etherscanSecond, 3, 1)
	p.offer("last", 4, 60*second)
	KillNode(2, false)(p.World)
	Join(p.World)
	p.offer("last", 4, 5*second)
	_, served := p.offer("last", 4, 60*second)
	atLeast(t, served/60, 0.95)
}

// outages have requests at four fifths of the short window's rate. Zerion's day promises an
// eighth of its limit, which lasts for half a minute at that rate.
var outages = []struct {
	name           string
	window         Window
	rate           float64
	before, length int64
}{
	{"Zerion's second", zerionSecond, 8, 20 * second, 60 * second},
	{"Zerion's day", zerionDay, 8, 20 * second, 25 * second},
	{"Alchemy", alchemyBucket, 0.8 * 300 / 26, 20 * second, 60 * second},
	{"CoinGecko's minute", coinGeckoMinute, 0.8 * 100 / 60, 85 * second, 180 * second},
}

func TestStandbySharesFollowDemand(t *testing.T) {
	for _, outage := range outages {
		for _, nodes := range []int{3, 10} {
			t.Run(fmt.Sprint(outage.name, ", ", nodes, " nodes"), func(t *testing.T) {
				for seed := range uint64(3) {
					p := startSmallPlan(t, outage.window, nodes, seed)
					p.offer("last", outage.rate, outage.before)
					atLeast(t, p.servedWithoutLeader("last", outage.rate, outage.length), 0.9)
				}
			})
		}
	}
}

func TestEvenOrNoTrafficLeavesEachNodeAShare(t *testing.T) {
	for _, outage := range outages {
		for name, rateBefore := range map[string]float64{"even": outage.rate, "idle": noTraffic} {
			t.Run(outage.name+", "+name, func(t *testing.T) {
				for seed := range uint64(3) {
					p := startSmallPlan(t, outage.window, 3, seed)
					p.offer("uniform", rateBefore, outage.before)
					atLeast(t, p.servedWithoutLeader("uniform", outage.rate, outage.length), 0.9)
				}
			})
		}
	}
}

func TestStandbySharesBecomeEqualAfterTheTrafficEnds(t *testing.T) {
	for _, outage := range outages {
		t.Run(outage.name, func(t *testing.T) {
			p := startSmallPlan(t, outage.window, 3, 1)
			p.offer("last", outage.rate, outage.before)
			p.offer("last", noTraffic, 100*second)
			atLeast(t, p.servedWithoutLeader("uniform", outage.rate, outage.length), 0.9)
		})
	}
}

func TestOneExpensiveRequestLeavesStandbySharesEqual(t *testing.T) {
	const rate = 0.8 * 300 / 26
	p := startSmallPlan(t, alchemyBucket, 3, 1)
	p.offer("uniform", rate/2, 20*second)
	if job(p.World, 0, 1, 3000, 2*second) != 1 {
		t.Fatal("it is not served")
	}
	atLeast(t, p.servedWithoutLeader("uniform", rate, 60*second), 0.97)
}
