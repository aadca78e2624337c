package scorecard

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"testing"
)

// behindColumns say when a cluster fails beside one node. They are wider than fleetColumns, because
// the order of goroutines moves a single row.
var behindColumns = []column{
	{"bill", 1.2, 2},
	{"failed", 1.25, 10},
	{"refused", 1.1, 5},
	{"went_back", 1, 5},
	{"mean_age_ms", 1.25, 1500},
	{"mean_ms", 1.25, 60},
	{"p99_ms", 1.25, 200},
}

// excused has the known differences, as patterns for WORKLOAD/COLUMN. The manual's section on scaling
// names the first four.
var excused = []string{
	// A read can overtake the news of a head.
	"chain-at-once/went_back", "chain-at-once/bill",
	// Each node has its own connections.
	"wallets-sparse/mean_ms",
	// A restart of the only controller empties the shared cache.
	"controller-restart/bill", "controller-restart/mean_age_ms", "kubernetes-edit/bill", "kubernetes-edit/mean_age_ms",
	// Many nodes refuse earlier near a small rolling limit.
	"limit-zerion/refused",
	// A single node loses its cache in a rollout, and so pays for newer data.
	"rollout/mean_age_ms",
	// Each node probes by itself at first, and requests wait for the probes of other nodes later.
	"outage-*/failed", "outage-*/mean_ms", "outage-*/p99_ms",
}

// judgeBesideOneNode finds the figures in which a cluster is worse than one node without an excuse.
func judgeBesideOneNode(measured table) (faults []string) {
	for name, row := range measured {
		workload, _, _ := strings.Cut(name, "/")
		alone := measured[workload+"/1"]
		for _, c := range behindColumns {
			isExcused := slices.ContainsFunc(excused, func(pattern string) bool {
				matches, _ := path.Match(pattern, workload+"/"+c.name)
				return matches
			})
			if alone != nil && c.exceeds(row, alone) && !isExcused {
				faults = append(faults, fmt.Sprintf("%s is behind one node: %s %.0f instead of %.0f", name, c.name, row[c.name], alone[c.name]))
			}
		}
	}
	slices.Sort(faults)
	return faults
}

func TestBehindOneNode(t *testing.T) {
	got := judgeBesideOneNode(table{
		"limit-zerion/1":  {"bill": 100},
		"limit-zerion/3":  {"bill": 105, "refused": 50},
		"limit-zerion/10": {"bill": 200},
		"wallets/3":       {"bill": 200},
	})
	if !slices.Equal(got, []string{"limit-zerion/10 is behind one node: bill 200 instead of 100"}) {
		t.Errorf("%q", got)
	}
	recorded, err := readTable("testdata/seed-1/fleet.tsv")
	if faults := judgeBesideOneNode(recorded); err != nil || faults != nil {
		t.Errorf("the recorded table: %q, %v", faults, err)
	}
}
