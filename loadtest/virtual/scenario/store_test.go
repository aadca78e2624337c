package scenario

import (
	"fmt"
	"math"
	"net/http"
	"slices"
	"testing"
	"time"
)

// steady is a request each second, from the nodes in turn.
func steady(c call, from, to int) (all []request) {
	for second := from; second < to; second++ {
		all = append(all, request{at: time.Duration(second)*time.Second + 500*ms, node: second, call: c})
	}
	return all
}

// All nodes are heard, so the judge allows no unit too few, and one reserve too many.
func TestTotalSurvivesTheStore(t *testing.T) {
	for name, faults := range map[string][]fault{
		"lost":                      {during(loseStore, 6, 7)},
		"lost after a rename":       {during(renameAccount, 3, 3), during(loseStore, 6, 7)},
		"lost before a rename":      {during(loseStore, 6, 7), during(renameAccount, 7, 7)},
		"restored":                  {during(backUp, 2, 3), during(restoreBackup, 8, 9)},
		"restored to a former name": {during(backUp, 2, 3), during(renameAccount, 5, 5), during(restoreBackup, 8, 9)},
	} {
		t.Run(name, func(t *testing.T) {
			requests := slices.Concat(burst(fixed(1), 3, 15, 0), steady(fixed(1), 0, 12))
			play(t, scenario{plan: smallMonth, nodes: 3, requests: requests, faults: faults})
		})
	}
}

func TestLoweredLimitCountsWhatIsSpent(t *testing.T) {
	inEachMode(t, func(t *testing.T, nodes int) {
		play(t, scenario{
			plan: smallMonth, nodes: nodes,
			requests: slices.Concat(burst(fixed(1), 3, 15, 0), burst(fixed(1), 3, 15, 4*time.Second)),
			faults:   []fault{{kind: changeLimit, at: 2 * time.Second, limit: 20}},
		}, served(20))
	})
}

// The caller sends nothing after the renames, so its nodes know the total only under a former name.
func TestIdleBudgetSurvivesTheStoreAfterRenames(t *testing.T) {
	budget := period("budget", 100, day)
	budget.budget = true
	p := plan{windows: []window{period("day", 2000, day), budget}, calls: []call{fixed(1)}}
	for name, faults := range map[string][]fault{
		"one":      {during(renameWindows, 90, 90), during(loseStore, 100, 101)},
		"two":      {during(renameWindows, 90, 90), during(renameProvider, 95, 95), during(loseStore, 100, 101)},
		"restored": {during(backUp, 4, 5), during(renameWindows, 90, 90), during(restoreBackup, 100, 101)},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, scenario{plan: p, nodes: 3, requests: steady(fixed(1), 0, 12), faults: faults}, func(r *run) {
				if used := r.shown(budget).Used; used < 12 || used > 12+rounding {
					r.t.Errorf("%v of the budget are used, want 12", used)
				}
			})
		})
	}
}

// The nodes still hold units and totals under the name that the backup lacks.
func TestCorrectionAfterARestoreSurvivesTheRepeatedRename(t *testing.T) {
	p := plan{windows: []window{period("month", 10_000, 0)}, calls: []call{fixed(1)}}
	for _, restarts := range []bool{false, true} {
		t.Run(fmt.Sprint("controller restarts: ", restarts), func(t *testing.T) {
			faults := []fault{during(backUp, 2, 3), during(renameAccount, 5, 5), during(restoreBackup, 14, 15)}
			play(t, scenario{plan: p, nodes: 3, requests: steady(fixed(1), 0, 12), faults: faults}, func(r *run) {
				if used := r.shown(p.windows[0]).Used; used > 12+9+rounding {
					r.t.Errorf("%v are used after the restore, want at most 12 and the stock of three nodes", used)
				}
				got, err := r.cluster.Client.Try(http.MethodPut, r.cluster.ControlURL()+"/api/v1/accounts/api/main/windows/month/used?wait=10s",
					`{"used":12}`, "Authorization", "Bearer "+adminToken)
				if err != nil || got.Status != http.StatusOK {
					r.t.Fatal(err, got.Body)
				}
				if restarts {
					r.begin(fault{kind: restartController})
					r.repair(fault{kind: restartController})
					r.recover()
				}
				r.edit(fault{kind: renameAccount})
				r.recover()
				if shown := r.shown(p.windows[0]); math.Abs(shown.Used-12) > rounding || shown.Unaccounted > 0 {
					r.t.Errorf("want 12 used: %+v", shown)
				}
			})
		})
	}
}

// Without a controller, a node pays from its standby share, or owes what a response costs beyond its estimate.
func TestUseDuringARestoreToAFormerNameIsCounted(t *testing.T) {
	usual, expensive := chat(100, 100), chat(100, 350)
	for name, c := range map[string]struct {
		limit int
		last  request
	}{
		"debt in a spent period": {200, request{at: 7500 * ms, call: expensive}},
		"debt paid on standby":   {4000, request{at: 7500 * ms, call: expensive}},
		"request during standby": {4000, request{at: 9500 * ms, call: usual}},
	} {
		t.Run(name, func(t *testing.T) {
			p := plan{windows: []window{period("month", c.limit, 0)}, calls: []call{usual, expensive}}
			faults := []fault{during(backUp, 2, 3), during(renameAccount, 5, 5), during(restoreBackup, 8, 11)}
			requests := []request{{call: usual}, c.last}
			play(t, scenario{plan: p, nodes: 3, latency: 800 * ms, requests: requests, faults: faults}, served(2), func(r *run) {
				before := r.shown(p.windows[0]).Used
				r.edit(fault{kind: renameAccount})
				r.recover()
				if after := r.shown(p.windows[0]).Used; before < r.billed(0) || math.Abs(after-before) > rounding {
					r.t.Errorf("%v were billed; %v are used after the restore, and %v after the repeated rename", r.billed(0), before, after)
				}
			})
		})
	}
}

// Each of these seeds has a lost store or a restored backup.
func TestSeedsOfLostStores(t *testing.T) {
	if testing.Short() {
		t.Skip("too long for -short")
	}
	for name, seed := range map[string]int{
		"units come back in the controller's last second":       31327,
		"a node's total includes another's standby reservation": 31309,
		"a node has stopped since the backup":                   41038,
		"a replaced node has a standby share under two names":   32054,
		"no node has received the last rename":                  50556,
		"the only node that knows the renames loses its disk":   60151,
	} {
		t.Run(name, func(t *testing.T) { play(t, draw(seed)) })
	}
}

// In each of these seeds, a node's share of a rate stayed withheld under a former name.
func TestSeedsOfRenamedRates(t *testing.T) {
	for _, seed := range []int{30074, 30639, 51859} {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { play(t, draw(seed)) })
	}
}
