//go:build scorecard

package scorecard

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"apiproxy.internal/loadtest/e2e"
)

// lostColumn counts the reads that got no result. Each call of a batch is a read.
var lostColumn = column{"lost", 1.05, 3}

var outageColumns = []column{
	lostColumn,
	{"attempts", 1.25, 10}, // reads that reached an upstream
	{"failed", 1.25, 10},   // attempts that failed
	{"waited", 1.25, 10},   // seconds, summed over all requests
	{name: "direct_lost"}, {name: "direct_attempts"}, {name: "direct_failed"}, {name: "direct_waited"},
	{name: "reads"},
}

var outageGroupColumns = []column{{"lost", 1.05, 20}, {"attempts", 1.1, 30}, {"failed", 1.25, 30}, {"waited", 1.25, 60}}

func outageSuite() suite {
	s := suite{
		name: "outages", columns: outageColumns, groupColumns: outageGroupColumns,
		measure:   measureOutages,
		summarize: printOutageTotals,
	}
	for _, c := range allCells() {
		s.rows = append(s.rows, row{name: c.name, group: c.group, varies: c.setup.clustered})
	}
	return s
}

// measureOutages runs the cells of a group together, which saves the idle time of their nodes.
func measureOutages(t *testing.T, rows []string) table {
	groups := map[string][]*cell{}
	for _, c := range allCells() {
		if slices.Contains(rows, c.name) {
			groups[c.group] = append(groups[c.group], c)
		}
	}
	measured := table{}
	for _, group := range slices.Sorted(maps.Keys(groups)) {
		e2e.RunVirtual(t, group, func(t *testing.T) { maps.Copy(measured, playCells(t, groups[group])) })
	}
	return measured
}

func printOutageTotals(recorded, measured table) {
	var text strings.Builder
	text.WriteString("totals\trows\tlost\tattempts\twaited\trows that lose more than direct calls\n")
	for _, s := range setups {
		rows := slices.DeleteFunc(measured.names(), func(name string) bool { return !strings.HasPrefix(name, s.name+"/") })
		if len(rows) == 0 {
			continue
		}
		before, after := recorded.sum(rows), measured.sum(rows)
		fmt.Fprintf(&text, "%s\t%d\t", s.name, len(rows))
		for _, name := range []string{"lost", "attempts", "waited"} {
			fmt.Fprintf(&text, "%.0f -> %.0f\t", before[name], after[name])
		}
		fmt.Fprintf(&text, "%d -> %d\n", countBehindDirect(recorded, rows), countBehindDirect(measured, rows))
	}
	printAligned(text.String())
}

func countBehindDirect(t table, rows []string) (count int) {
	for _, name := range rows {
		if lostColumn.exceeds(t[name], figures{"lost": t[name]["direct_lost"]}) {
			count++
		}
	}
	return count
}
