//go:build scorecard

package scorecard

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"apiproxy.internal/loadtest/e2e"
)

// fleetSizes are numbers of nodes. A single node has no controller.
var fleetSizes = []int{1, 3, 10}

var fleetColumns = []column{
	{"bill", 1.1, 2},     // in the provider's units
	{"failed", 1.25, 10}, // attempts that failed
	{"refused", 1.1, 2},  // requests that were not served
	{"went_back", 1, 0},  // responses with older data than their caller had already received
	{"mean_age_ms", 1.1, 1000},
	{"mean_ms", 1.1, float64(handshake / ms)},
	{"p99_ms", 1.25, 100},
	{name: "requests"},
}

// fleetGroupColumns apply to the sum of a workload's rows. The bill of chain-at-once varies most, by 7 %.
var fleetGroupColumns = []column{
	{"bill", 1.15, 5},
	{"failed", 1.25, 30},
	{"refused", 1.1, 10},
	{"went_back", 1.25, 5},
	{"mean_age_ms", 1.1, 2000},
	{"mean_ms", 1.1, 100},
	{"p99_ms", 1.25, 300},
}

func (w workload) rowName(nodes int) string { return fmt.Sprint(w.name, "/", nodes) }

func fleetSuite() suite {
	s := suite{
		name: "fleet", columns: fleetColumns, groupColumns: fleetGroupColumns,
		measure:   measureFleet,
		summarize: printBehindOneNode,
		faults:    judgeBesideOneNode,
	}
	for _, w := range workloads {
		for _, nodes := range fleetSizes {
			// The figures of a chain vary even on one node.
			varies := nodes > 1 || strings.HasPrefix(w.name, "chain-")
			s.rows = append(s.rows, row{name: w.rowName(nodes), group: w.name + "/", varies: varies})
		}
	}
	return s
}

func measureFleet(t *testing.T, rows []string) table {
	measured := table{}
	for _, w := range workloads {
		for _, nodes := range fleetSizes {
			if name := w.rowName(nodes); slices.Contains(rows, name) {
				e2e.RunVirtual(t, name, func(t *testing.T) { measured[name] = playWorkload(t, w, nodes) })
			}
		}
	}
	return measured
}

// printBehindOneNode lists the figures in which a cluster is materially worse than one node.
func printBehindOneNode(_, measured table) {
	var lines strings.Builder
	for _, w := range workloads {
		alone := measured[w.rowName(1)]
		for _, c := range fleetColumns {
			var values []string
			behind := false
			for _, nodes := range fleetSizes {
				value := "-"
				if f := measured[w.rowName(nodes)]; f != nil {
					value = fmt.Sprintf("%.0f", f[c.name])
					behind = behind || c.exceeds(f, alone)
				}
				values = append(values, value)
			}
			if behind && alone != nil {
				fmt.Fprintf(&lines, "%s\t%s\t%s\n", w.name, c.name, strings.Join(values, "\t"))
			}
		}
	}
	if lines.Len() > 0 {
		printAligned("behind one node\tin\t1 node\t3 nodes\t10 nodes\n" + lines.String())
	}
}
