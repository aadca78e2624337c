//go:build scorecard

package scorecard

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
)

// A slow controller must cause no more refusals than a dead one. Each row plays the same traffic with
// both, and counts the refusals of each provider.

var slowProviders = []string{"zerion", "coingecko", "alchemy"}

// demand is a provider's traffic, and its limit: at most burst + perSecond × T requests in any time T.
type demand struct {
	preset           string
	rate             float64
	burst, perSecond float64
}

// mixes have a demand for each of slowProviders, mostly at half of a plan's throughput.
var mixes = map[string][]demand{
	"no-plans": {{"zerion", 3, 500, 300}, {"coingecko", 1, 500, 300}, {"alchemy", 6, 800, 400}},
	"free":     {{"zerion-developer", 1.5, 3, 3}, {"coingecko-demo", 0.8, 100, 100. / 60}, {"alchemy-free", 8, 150, 15}},
	"mixed":    {{"zerion-demo", 0.4, 1, 1 / 1.1}, {"coingecko", 1, 500, 300}, {"alchemy-free", 8, 150, 15}},
}

// slowness is a fault of the controller that lasts until the end of the run.
type slowness struct {
	name string
	// roundTrip applies to the links of all nodes, or with oneNode to that of the first.
	roundTrip time.Duration
	oneNode   bool
	// store is the round trip between the controller and its NATS server.
	store time.Duration
	// stall is how long the controller stands still, with 200 ms between two stalls.
	stall time.Duration
	dead  bool
	// joins says that a new node takes the traffic of the first one, once it is ready.
	joins bool
}

var slownesses = []slowness{
	{name: "rtt-30ms", roundTrip: 30 * ms},
	{name: "rtt-300ms", roundTrip: 300 * ms},
	{name: "rtt-450ms", roundTrip: 450 * ms},
	{name: "rtt-600ms", roundTrip: 600 * ms},
	{name: "rtt-800ms", roundTrip: 800 * ms},
	{name: "rtt-1200ms", roundTrip: 1200 * ms},
	{name: "rtt-3s", roundTrip: 3 * time.Second},
	{name: "stalls-800ms", stall: 800 * ms},
	{name: "stalls-1500ms", stall: 1500 * ms},
	{name: "one-node", roundTrip: 1200 * ms, oneNode: true},
	{name: "join-rtt", roundTrip: 1200 * ms, joins: true},
	{name: "join-store", store: 500 * ms, joins: true},
}

type slowCell struct {
	mix   string
	nodes int
	fault slowness
}

func (c slowCell) group() string { return fmt.Sprintf("%s/%d/", c.mix, c.nodes) }
func (c slowCell) name() string  { return c.group() + c.fault.name }

func slowCells() (cells []slowCell) {
	for _, size := range []slowCell{{mix: "no-plans", nodes: 3}, {mix: "no-plans", nodes: 10}, {mix: "free", nodes: 3}, {mix: "free", nodes: 10}, {mix: "mixed", nodes: 3}} {
		for _, fault := range slownesses {
			cells = append(cells, slowCell{size.mix, size.nodes, fault})
		}
	}
	return cells
}

func refusals(provider string) column { return column{provider, 1.1, 5} }

func slowSuite() suite {
	s := suite{name: "slow", measure: measureSlow, summarize: func(_, _ table) {}, faults: slowFaults}
	for _, provider := range slowProviders {
		s.columns = append(s.columns, refusals(provider), column{name: "dead_" + provider})
		s.groupColumns = append(s.groupColumns, column{provider, 1.25, 30})
	}
	s.columns = append(s.columns, column{name: "over_limit"}, column{name: "requests"})
	for _, c := range slowCells() {
		s.rows = append(s.rows, row{name: c.name(), group: c.group(), varies: true})
	}
	return s
}

func measureSlow(t *testing.T, rows []string) table {
	played := map[string]figures{}
	play := func(c slowCell) figures {
		if played[c.name()] == nil {
			played[c.name()] = figures{}
			e2e.RunVirtual(t, c.name(), func(t *testing.T) { played[c.name()] = c.play(t) })
		}
		return played[c.name()]
	}
	measured := table{}
	for _, c := range slowCells() {
		if !slices.Contains(rows, c.name()) {
			continue
		}
		// A node that joins a dead controller is never ready, so one run serves for all rows.
		slow, dead := play(c), play(slowCell{c.mix, c.nodes, slowness{name: "dead", dead: true}})
		for _, provider := range slowProviders {
			slow["dead_"+provider] = dead[provider]
		}
		slow["over_limit"] += dead["over_limit"]
		measured[c.name()] = slow
	}
	return measured
}

func slowFaults(measured table) (faults []string) {
	for _, name := range measured.names() {
		row := measured[name]
		if row["over_limit"] > 0 {
			faults = append(faults, fmt.Sprintf("%s: %.0f requests exceed a limit", name, row["over_limit"]))
		}
		for _, provider := range slowProviders {
			if dead := row["dead_"+provider]; refusals(provider).exceeds(row, figures{provider: dead}) {
				faults = append(faults, fmt.Sprintf("%s: %.0f requests for %s are refused, and %.0f with a dead controller", name, row[provider], provider, dead))
			}
		}
	}
	return faults
}
