package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"
)

// These are the scenes of TestPriorityGrid. Each lasts eight periods of 100 units. Times are seconds of a calendar
// minute, and are scaled for other periods.

const (
	scenePeriods = 8
	sceneEnd     = 60 * scenePeriods
	sceneLimit   = 100
	// responseTime is how long a worker waits for a response.
	responseTime = 0.05

	high, normal, low = 1, 0, -1
)

type scene struct {
	group, name string
	clients     []client
}

// client is one caller. It sends at fixed times, or has workers that each await a response and then pause.
type client struct {
	isService bool
	rank      int
	cost      int64
	maxWait   float64

	times []float64

	workers            int
	pause, from, until float64
	obeysRetryAfter    bool
}

func service(rank int, times []float64) client {
	return client{isService: true, rank: rank, cost: 1, maxWait: 5, times: times}
}

func batch(rank int, maxWait float64, times []float64) client {
	return client{rank: rank, cost: 1, maxWait: maxWait, times: times}
}

func workers(n int, pause, maxWait float64, obeys bool) client {
	return client{cost: 1, maxWait: maxWait, workers: n, pause: pause, until: sceneEnd, obeysRetryAfter: obeys}
}

func (s client) waiting(seconds float64) client { s.maxWait = seconds; return s }
func (s client) costing(units int64) client     { s.cost = units; return s }
func (s client) ending(at float64) client       { s.until = at; return s }
func (s client) joining(rank int, at float64) client {
	s.rank, s.from = rank, at
	return s
}

func steady(perMinute, from, until float64) (times []float64) {
	for i := range int((until - from) * perMinute / 60) {
		times = append(times, from+0.37+float64(i)*60/perMinute)
	}
	return times
}

func even(perMinute float64) []float64 { return steady(perMinute, 0, sceneEnd) }

func burst(n int, at float64) (times []float64) {
	for i := range n {
		times = append(times, at+float64(i)*0.004)
	}
	return times
}

func cron(n int, first, every float64) (times []float64) {
	for at := first; at < sceneEnd; at += every {
		times = append(times, burst(n, at)...)
	}
	return times
}

// grid builds the scenes. Its random arrivals are the same in each run.
type grid struct {
	random *rand.Rand
	scenes []scene
}

func (g *grid) add(group, name string, clients ...client) {
	g.scenes = append(g.scenes, scene{group, name, clients})
}

func (g *grid) poisson(perMinute, from, until float64) (times []float64) {
	gap := func() float64 { return g.random.ExpFloat64() * 60 / perMinute }
	for at := from + gap(); at < until; at += gap() {
		times = append(times, at)
	}
	return times
}

func (g *grid) irregular(perMinute float64) []float64 { return g.poisson(perMinute, 0, sceneEnd) }

// clumps are bursts of 8, about two a minute.
func (g *grid) clumps() (times []float64) {
	for _, at := range g.irregular(2) {
		times = append(times, burst(8, at)...)
	}
	return times
}

type serviceKind struct {
	name      string
	perMinute float64
	times     []float64
}

// services draws new arrivals at each call.
func (g *grid) services() []serviceKind {
	var growing []float64
	for m := 0.0; m < scenePeriods; m++ {
		growing = append(growing, g.poisson(10+6*m, 60*m, 60*m+60)...)
	}
	return []serviceKind{
		{"steady5", 5, even(5)}, {"steady30", 30, even(30)}, {"steady60", 60, even(60)},
		{"poisson5", 5, g.irregular(5)}, {"poisson30", 30, g.irregular(30)}, {"poisson60", 60, g.irregular(60)},
		{"50at5s", 50, cron(50, 5, 60)}, {"20at40s", 20, cron(20, 40, 60)}, {"15every45s", 20, cron(15, 7, 45)},
		{"clumps", 16, g.clumps()}, {"rare", 1, cron(3, 33, 200)}, {"growing", 30, growing},
	}
}

var jobKinds = []string{"serial-wait60", "serial-wait5-obeys", "serial-wait0", "fast-wait0-obeys", "parallel-wait60", "sum102", "open150", "100atonce"}

// job returns one of jobKinds. others is what the other callers ask for in a minute.
func (g *grid) job(kind string, rank int, from, others float64) client {
	switch kind {
	case "sum102":
		return batch(rank, 5, steady(102-others, from+0.11, sceneEnd))
	case "open150":
		return batch(rank, 0, g.poisson(150, from, sceneEnd))
	case "100atonce":
		return batch(rank, 60, cron(100, from+1, 60))
	}
	return map[string]client{
		"serial-wait60":      workers(1, 0.15, 60, false),
		"serial-wait5-obeys": workers(1, 0.15, 5, true),
		"serial-wait0":       workers(1, 0.15, 0, false),
		"fast-wait0-obeys":   workers(1, 0.01, 0, true),
		"parallel-wait60":    workers(8, 0.046, 60, false),
	}[kind].joining(rank, from)
}

// ranks are those of a service and a job.
type ranks struct {
	name         string
	service, job int
}

var bothRanks = []ranks{{"above", high, low}, {"equal", normal, normal}}

func priorityScenes() []scene {
	g := &grid{random: rand.New(rand.NewPCG(7, 7))}
	for _, r := range bothRanks {
		g.addPairs(r)
		g.addFitting(r, 0)
		g.addFitting(r, 5)
		g.addBursts(r)
	}
	for _, kind := range []string{"serial-wait60", "serial-wait5-obeys", "parallel-wait60", "open150"} {
		g.addSeveral(kind)
		g.addChanges(kind)
	}
	g.addSingles()
	return g.scenes
}

func (g *grid) addPairs(r ranks) {
	for k, kind := range jobKinds {
		for i, s := range g.services() {
			name, isEven := fmt.Sprint(r.name, "/", s.name, "+", kind), (i+k)%2 == 0
			if r.service > r.job || !isEven {
				g.add("joins", name, service(r.service, s.times), g.job(kind, r.job, 180, s.perMinute))
			}
			if isEven {
				g.add("together", name, service(r.service, s.times), g.job(kind, r.job, 0, s.perMinute))
			}
		}
	}
}

func (g *grid) addFitting(r ranks, maxWait float64) {
	add := func(name string, ofService, ofJob []float64) {
		g.add("fits", fmt.Sprint(r.name, "/", name, "-wait", maxWait), service(r.service, ofService).waiting(maxWait), batch(r.job, maxWait, ofJob))
	}
	add("steady30+steady68", even(30), steady(68, 0.2, sceneEnd))
	add("steady60+steady38", even(60), steady(38, 0.2, sceneEnd))
	add("poisson30+poisson45", g.irregular(30), g.irregular(45))
	for _, n := range []int{60, 80, 88} {
		add(fmt.Sprint("steady10+", n, "at2s"), even(10), cron(n, 2, 60))
	}
	add("poisson30+50at2s", g.irregular(30), cron(50, 2, 60))
	add("poisson30+50at40s", g.irregular(30), cron(50, 40, 60))
	add("50at5s+45at20s", cron(50, 5, 60), cron(45, 20, 60))
	add("45at40s+50at5s", cron(45, 40, 60), cron(50, 5, 60))
	add("rare+95at2s", cron(3, 33, 200), cron(95, 2, 60))
	add("alternate70", cron(70, 20, 120), cron(70, 70, 120))
	add("clumps+steady50", g.clumps(), even(50))
}

func (g *grid) addBursts(r ranks) {
	for _, job := range []struct {
		name string
		client
	}{
		{"70at2s", batch(r.job, 5, cron(70, 2, 60))}, {"80at2s-wait0", batch(r.job, 0, cron(80, 2, 60))},
		{"150at2s", batch(r.job, 5, cron(150, 2, 60))}, {"80at30s", batch(r.job, 5, cron(80, 30, 60))},
		{"150-every-third-minute", batch(r.job, 60, cron(150, 62, 180))},
	} {
		g.add("bursts", r.name+"/steady30+"+job.name, service(r.service, even(30)), job.client)
		g.add("bursts", r.name+"/poisson30+"+job.name, service(r.service, g.irregular(30)), job.client)
		g.add("bursts", r.name+"/clumps+"+job.name, service(r.service, g.clumps()), job.client)
	}
}

func (g *grid) addSeveral(kind string) {
	job := func(rank int, from float64) client { return g.job(kind, rank, from, 0) }
	g.add("several", "steady20+poisson30+"+kind, service(high, even(20)), service(normal, g.irregular(30)), job(low, 120))
	g.add("several", "poisson20+25at30s+"+kind, service(high, g.irregular(20)), service(normal, cron(25, 30, 60)), job(low, 120))
	g.add("several", "10at40s+"+kind+"+steady10", service(high, cron(10, 40, 60)), job(normal, 120), batch(low, 5, even(10)))
	equals := []client{job(normal, 120)}
	for range 5 {
		equals = append(equals, service(normal, g.irregular(10)))
	}
	g.add("several", "five-equal+"+kind, equals...)

	g.add("jobs", "high-"+kind+"+steady30", job(high, 120), batch(low, 5, even(30)))
	g.add("jobs", "high-"+kind+"+parallel", job(high, 120), g.job("parallel-wait60", low, 0, 0))
	g.add("jobs", "high-"+kind+"+poisson20", job(high, 120), service(high, g.irregular(20)))
	g.add("jobs", kind+"+parallel", job(normal, 0), g.job("parallel-wait60", normal, 0, 0))
	g.add("jobs", kind+"+serial+steady20", job(low, 60), g.job("serial-wait0", low, 60, 0), service(high, even(20)))
}

func (g *grid) addChanges(kind string) {
	add := func(name string, times ...[]float64) {
		g.add("changes", name+"+"+kind, service(high, slices.Concat(times...)), g.job(kind, low, 0, 0))
	}
	add("stops", steady(50, 0, 200))
	add("starts", steady(30, 200, sceneEnd))
	add("pauses", g.poisson(30, 0, 130), g.poisson(30, 320, sceneEnd))
	add("one-burst", even(5), burst(40, 270))
}

func (g *grid) addSingles() {
	stops := func(rank int) client { return g.job("serial-wait5-obeys", rank, 0, 0).ending(180) }
	for _, wait := range []float64{0, 5} {
		g.add("fits", fmt.Sprint("alone-80atonce-wait", wait), batch(low, wait, cron(80, 2, 60)))
		g.add("fits", fmt.Sprint("alone-100atonce-wait", wait), batch(low, wait, cron(100, 2, 60)))
		g.add("changes", fmt.Sprint("high-job-stops+steady60-wait", wait), stops(high), batch(low, wait, even(60)))
		g.add("changes", fmt.Sprint("high-job-stops+60at10s-wait", wait), stops(high), batch(low, wait, cron(60, 10, 60)))
		g.add("changes", fmt.Sprint("equal-job-stops+70at10s-wait", wait), stops(normal), batch(normal, wait, cron(70, 10, 60)))
	}
	g.add("changes", "overload-then-25+25+steady10",
		service(normal, append(burst(110, 30), cron(25, 69, 60)...)), service(normal, cron(25, 84, 60)), service(high, steady(10, 61.5, sceneEnd)))
	g.add("changes", "late-overload-then-60", service(high, append(burst(200, 46), burst(60, 75)...)), service(normal, steady(10, 60, 84)))
	g.add("changes", "late-overload-then-equal60", service(normal, append(burst(200, 50), cron(4, 62, 60)...)), service(normal, cron(60, 75, 60)))
	g.add("bursts", "two-equal-55", service(normal, cron(55, 5, 60)), service(normal, cron(55, 30, 60)))
	g.add("bursts", "70at30s+steady40", service(high, cron(70, 30, 60)), batch(normal, 5, even(40)))
	g.add("bursts", "60at20s+steady10+job", service(high, cron(60, 20, 60)), service(high, even(10)), g.job("serial-wait60", low, 0, 0))
	g.add("bursts", "40at54s+job", service(high, cron(40, 54, 60)), g.job("serial-wait60", low, 120, 0))
	g.add("bursts", "steady30+flood", service(high, even(30)), batch(low, 0, steady(5000, 180, 300)))
}

// unequalCosts are scenes in which a job joins a service of 30 units a minute.
func unequalCosts() []scene {
	g := &grid{}
	for _, r := range bothRanks {
		for _, costs := range [][2]int64{{1, 7}, {3, 1}, {2, 5}} {
			for _, kind := range []string{"serial-wait60", "serial-wait0"} {
				g.add("joins", fmt.Sprint(r.name, "/", costs, kind),
					service(r.service, even(30/float64(costs[0]))).costing(costs[0]), g.job(kind, r.job, 180, 0).costing(costs[1]))
			}
		}
	}
	return g.scenes
}
