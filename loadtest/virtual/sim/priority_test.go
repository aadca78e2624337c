package sim

import (
	"cmp"
	"flag"
	"math"
	"slices"
	"strconv"
	"testing"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/quota/lease"
)

var wholeGrid = flag.Bool("grid", false, "run all scenes of TestPriorityGrid")

// byPeriod has units for each period. Requests that wait at the end of a scene can reach two more.
type byPeriod [scenePeriods + 2]float64

func (p byPeriod) sum() (units float64) {
	for _, n := range p {
		units += n
	}
	return units
}

// oracle knows each period's demand, and divides the limit by priority and then max-min. It returns what each
// client is due.
func oracle(clients []client) []byPeriod {
	due := make([]byPeriod, len(clients))
	for period := range scenePeriods {
		wanted, order := make([]float64, len(clients)), make([]int, len(clients))
		for i, s := range clients {
			wanted[i], order[i] = s.demand(60*float64(period)), i
		}
		slices.SortFunc(order, func(a, b int) int {
			return cmp.Or(clients[b].rank-clients[a].rank, cmp.Compare(wanted[a], wanted[b]))
		})
		left := float64(sceneLimit)
		for k, i := range order {
			equals := 0.0
			for _, j := range order[k:] {
				if clients[j].rank == clients[i].rank {
					equals++
				}
			}
			due[i][period] = min(wanted[i], left/equals)
			left -= due[i][period]
		}
	}
	return due
}

// demand is the units that the client would take in the minute that begins at from, if nothing were refused.
func (s client) demand(from float64) float64 {
	requests := max(min(s.until, from+60)-max(s.from, from), 0) * float64(s.workers) / (s.pause + responseTime)
	for _, at := range s.times {
		if at >= from && at < from+60 {
			requests++
		}
	}
	return requests * float64(s.cost)
}

// scenePlayer runs one scene on three nodes.
type scenePlayer struct {
	*World
	begin, period int64
	sent, open    int
}

func (p *scenePlayer) span(seconds float64) int64 { return int64(seconds * float64(p.period) / 60) }

// send takes the steps of package admission: Take, a short wait for the leader, and then the queue.
func (p *scenePlayer) send(from *caller, s client, respond func(served bool, retryAfter int64)) {
	p.sent++
	p.open++
	n, units := p.nodes[p.sent*7/5%len(p.nodes)], s.cost*int64(config.Unit)
	n.member.Touch()
	defer p.signalled(n)
	window, turn := from.view(n), lease.Turn{Arrived: n.time()}
	end := func(served bool, retryAfter int64) {
		p.open--
		if !served {
			retryAfter = min(max(retryAfter, window.Estimate(n.time(), units, turn), 1), p.period)
		}
		respond(served, retryAfter)
	}
	charge, d := window.Take(n.time(), units)
	if d.OK {
		charge.Written(n.time())
		p.admit(n, s.cost)
		end(true, 0)
		return
	}
	queue := func(t lease.Turn, retryAfter int64, then func(bool, int64)) {
		if ask := window.Queue(n.time(), units, d, t); ask != nil {
			p.wait(n, &waiting{Ask: ask, cost: s.cost, respond: then})
		} else {
			then(false, retryAfter)
		}
	}
	queue(turn, d.RetryAfter, func(served bool, retryAfter int64) {
		deadline := turn.Arrived + p.span(s.maxWait)
		if served || s.maxWait == 0 || n.time()+window.Estimate(n.time(), units, turn) > deadline {
			end(served, retryAfter)
			return
		}
		p.after(1, func() {
			queue(lease.Turn{Arrived: turn.Arrived, Deadline: deadline}, retryAfter, end)
			p.signalled(n)
		})
	})
}

// start schedules a client's requests, and counts their units by the time of the response.
func (p *scenePlayer) start(name string, s client, served, refused *byPeriod) {
	from := &caller{Name: name, Rank: s.rank}
	count := func(isServed bool, _ int64) {
		counts := refused
		if isServed {
			counts = served
		}
		counts[min(int((p.now-p.begin)/p.period), len(counts)-1)] += float64(s.cost)
	}
	for _, at := range s.times {
		if at < sceneEnd {
			p.at(p.begin+p.span(at), func() { p.send(from, s, count) })
		}
	}
	var work func()
	work = func() {
		if p.now >= p.begin+p.span(s.until) {
			return
		}
		p.send(from, s, func(isServed bool, retryAfter int64) {
			count(isServed, retryAfter)
			if !isServed && s.obeysRetryAfter {
				p.after(int64(math.Ceil(float64(retryAfter)/1e9))*second, work)
			} else {
				p.after(p.span(s.pause+responseTime), work)
			}
		})
	}
	for range s.workers {
		p.at(p.begin+p.span(s.from+0.02), work)
	}
}

// score compares scenes with the oracle, in units.
type score struct {
	// due and lost are about services, and possible and used about all callers.
	due, lost, possible, used float64
	// needless names the scenes in which a period refused requests and ended with units left.
	needless []string
}

func (s *score) play(t *testing.T, x scene, period int64, seed int) {
	p := &scenePlayer{begin: max(period, 3*second), period: period, World: New(Config{
		Nodes: 3, Seed: uint64(seed), DelayMin: ms / 5, DelayMax: ms, Callers: []Caller{{}}, Load: "uniform",
		Window: &Window{Limit: sceneLimit, Per: period, Shape: "period", Costs: []int64{1}},
	})}
	served, refused := make([]byPeriod, len(x.clients)), new(byPeriod)
	for i, client := range x.clients {
		p.start(strconv.Itoa(i), client, &served[i], refused)
	}
	p.runTo(p.begin + scenePeriods*period)
	for p.open > 0 && p.now < p.begin+int64(len(refused))*period {
		p.runTo(p.now + period/20)
	}
	if p.result.First != "" || p.open > 0 {
		t.Errorf("%s: %d requests have no response; %s", x.name, p.open, p.result.First)
	}
	var used byPeriod
	var possible float64
	for i, due := range oracle(x.clients) {
		if x.clients[i].isService {
			s.due += due.sum()
			s.lost += max(due.sum()-served[i].sum(), 0)
		}
		possible += due.sum()
		for k := range scenePeriods {
			used[k] += served[i][k]
		}
	}
	s.possible += possible
	s.used += min(used.sum(), possible)
	for k := range scenePeriods {
		if refused[k] > 0 && used[k] < sceneLimit {
			s.needless = append(s.needless, x.name)
			break
		}
	}
}

// scores plays every nth scene, or all with -grid. It returns the scores by group, and their sum.
func scores(t *testing.T, scenes []scene, period int64, nth int) (groups map[string]score, all score) {
	groups = map[string]score{}
	for i, x := range scenes {
		if *wholeGrid || i%nth == 0 {
			s := groups[x.group]
			s.play(t, x, period, i+1)
			groups[x.group] = s
		}
	}
	for _, s := range groups {
		all = score{due: all.due + s.due, lost: all.lost + s.lost, possible: all.possible + s.possible, used: all.used + s.used}
	}
	return groups, all
}

func (s score) check(t *testing.T, name string, mostLost, leastUsed float64) {
	t.Helper()
	lost, used := 100*s.lost/s.due, 100*s.used/s.possible
	t.Logf("%s: services lose %.2f %%, and %.2f %% of the limit is used", name, lost, used)
	if s.due == 0 || lost > mostLost || used < leastUsed {
		t.Errorf("%s: want a loss of at most %v %%, and a use of at least %v %%", name, mostLost, leastUsed)
	}
}

func TestPriorityGrid(t *testing.T) {
	skipUnderRace(t)
	t.Parallel()
	t.Run("minute", func(t *testing.T) {
		t.Parallel()
		groups, all := scores(t, priorityScenes(), 60*second, 19)
		all.check(t, "all scenes", 4.8, 99.5)
		groups["joins"].check(t, "a job joins a service", 2.5, 99.5)
		groups["several"].check(t, "three priorities, or five equal callers", 1, 99.5)
		for _, name := range groups["fits"].needless {
			// A higher caller that sends in every other minute is expected in the minutes between too.
			if name != "above/alternate70-wait0" && name != "above/alternate70-wait5" {
				t.Errorf("%s: requests are refused although the load fits", name)
			}
		}
	})
	t.Run("second", func(t *testing.T) {
		t.Parallel()
		_, all := scores(t, priorityScenes(), second, 7)
		all.check(t, "all scenes", 3, 98)
	})
	t.Run("unequal costs", func(t *testing.T) {
		t.Parallel()
		_, all := scores(t, unequalCosts(), 60*second, 5)
		all.check(t, "a job joins a service", 2.5, 98)
	})
}
