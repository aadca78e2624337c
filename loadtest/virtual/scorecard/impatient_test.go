//go:build scorecard

package scorecard

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
)

// Most clients give up long before timeout.read. These rows, named NODES/API/TROUBLE/BACKUP/CALLER, play
// such callers with the presets of the free plans. The same callers also call a provider directly.

// patience is how a caller waits. Its retries follow after 150 ms, 300 ms and 600 ms, as those of viem do.
type patience struct {
	name    string
	timeout time.Duration
	retries int
}

var patiences = []patience{
	{"5s", 5 * time.Second, 0}, {"10s-retries", 10 * time.Second, 3}, // A cluster plays only these two.
	{"2s", 2 * time.Second, 0}, {"2s-retries", 2 * time.Second, 3}, {"5s-retries", 5 * time.Second, 3},
	{"10s", 10 * time.Second, 0}, {"patient", 2 * time.Minute, 0},
}

// The troubles begin with the first read. Unless it says otherwise, each lasts for troubleLasts.
const (
	silence      = "silent"     // Requests are accepted and get no response.
	blip         = "blip"       // The silence lasts for 3 s.
	blackHole    = "hole"       // Open connections are silent, and new ones never open.
	noHandshake  = "handshake"  // TLS handshakes never get a response.
	stalledBody  = "stall"      // The response stops in the middle of its body.
	silentRoute  = "route"      // Only the heavy route is silent.
	slowRoute    = "slow"       // The heavy route always takes 15 s at Zerion and 20 s at Alchemy, also at a spare.
	lostRequests = "lost"       // Every tenth read gets no response to its first attempt.
	overloaded   = "overloaded" // Every fifth read gets 503 at once, and the others take 8 s.
	crowd        = "crowd"      // Five reads a second meet Zerion's limit of three.

	troubleLasts = 2 * time.Minute
	readsLast    = troubleLasts + 30*time.Second
)

type impatientCell struct {
	name, group          string
	nodes                int
	api, trouble, backup string
	caller               patience
}

func impatientCells() (cells []impatientCell) {
	troubles := []string{silence, blip, blackHole, noHandshake, stalledBody, silentRoute, slowRoute, lostRequests, overloaded}
	add := func(nodes int, callers []patience, api, trouble, backup string) {
		if nodes > 1 && backup == "alone" { // Clusters take long to play.
			return
		}
		for _, p := range callers {
			group := fmt.Sprintf("%d/%s/.*/%s", nodes, api, backup)
			name := fmt.Sprintf("%d/%s/%s/%s/%s", nodes, api, trouble, backup, p.name)
			cells = append(cells, impatientCell{name, group, nodes, api, trouble, backup, p})
		}
	}
	for nodes, callers := range map[int][]patience{1: patiences, 3: patiences[:2]} {
		for _, trouble := range troubles {
			add(nodes, callers, "alchemy", trouble, "alone")
			add(nodes, callers, "alchemy", trouble, "spare")
			add(nodes, callers, "zerion", trouble, "alone")
			if trouble != noHandshake { // No copy could be fetched.
				add(nodes, callers, "zerion", trouble, "stale")
			}
		}
		add(nodes, callers, "zerion", crowd, "alone")
	}
	return cells
}

func impatientSuite() suite {
	columns := []column{
		lostColumn,
		{"paid", 1.25, 10},   // reads that reached an upstream
		{"waited", 1.25, 10}, // seconds, summed over all reads
		{"throttled", 1, 0},  // reads above the provider's limit
		{name: "stale"}, {name: "direct_lost"}, {name: "direct_paid"}, {name: "direct_waited"}, {name: "reads"},
	}
	s := suite{
		name: "impatient", columns: columns, groupColumns: []column{{"lost", 1.05, 20}, {"paid", 1.1, 30}, {"waited", 1.25, 60}},
		measure:   measureImpatience,
		summarize: printImpatientTotals,
	}
	for _, c := range impatientCells() {
		s.rows = append(s.rows, row{name: c.name, group: c.group, varies: c.nodes > 1 || c.trouble == crowd})
	}
	return s
}

func measureImpatience(t *testing.T, rows []string) table {
	groups := map[string][]impatientCell{}
	for _, c := range impatientCells() {
		if slices.Contains(rows, c.name) {
			groups[c.group] = append(groups[c.group], c)
		}
	}
	measured := table{}
	for _, group := range slices.Sorted(maps.Keys(groups)) {
		e2e.RunVirtual(t, group, func(t *testing.T) { maps.Copy(measured, playImpatience(t, groups[group])) })
	}
	return measured
}

func printImpatientTotals(recorded, measured table) {
	var text strings.Builder
	rows := measured.names()
	before, after := recorded.sum(rows), measured.sum(rows)
	for _, name := range []string{"lost", "paid", "waited"} {
		fmt.Fprintf(&text, "%s\t%.0f -> %.0f\tdirect %.0f\n", name, before[name], after[name], after["direct_"+name])
	}
	fmt.Fprintf(&text, "rows that lose more than direct calls\t%d -> %d\n", countBehindDirect(recorded, rows), countBehindDirect(measured, rows))
	printAligned(text.String())
}
