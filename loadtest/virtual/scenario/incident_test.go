package scenario

import (
	"net/http"
	"slices"
	"testing"
	"time"

	"apiproxy.internal/loadtest/internal/seeded"
)

// served is a check that at least so many of the scenario's requests got a 200.
func served(least int) func(*run) {
	return func(r *run) {
		count := 0
		for _, x := range r.exchanges {
			if x.status == http.StatusOK {
				count++
			}
		}
		if count < least {
			r.t.Errorf("%d of %d requests were served, want at least %d", count, len(r.exchanges), least)
		}
	}
}

func inEachMode(t *testing.T, test func(t *testing.T, nodes int)) {
	for name, nodes := range map[string]int{"standalone": 0, "one node": 1, "three nodes": 3} {
		t.Run(name, func(t *testing.T) { test(t, nodes) })
	}
}

func TestMinuteEndsWhileRequestsConnect(t *testing.T) {
	inEachMode(t, func(t *testing.T, nodes int) {
		play(t, scenario{
			plan:          coinGeckoDemo,
			nodes:         nodes,
			connect:       200 * ms,
			untilMonthEnd: time.Second,
			requests:      burst(coinGeckoDemo.calls[0], 3, 150, 900*ms),
		}, served(100), func(r *run) {
			for _, x := range r.exchanges {
				if x.status != http.StatusOK && x.status != http.StatusTooManyRequests {
					r.t.Error(x)
				}
			}
		})
	})
}

func TestRestartDoesNotRefillBucket(t *testing.T) {
	ethCall := alchemyFree.calls[0]
	play(t, scenario{
		plan:     alchemyFree,
		requests: slices.Concat(burst(ethCall, 3, 60, 0), burst(ethCall, 3, 115, time.Second)),
		faults:   []fault{{kind: restartNode, at: 500 * ms}},
	}, served(175))
}

func TestCrashDoesNotRefillBucket(t *testing.T) {
	ethCall := alchemyFree.calls[0]
	play(t, scenario{
		plan:     alchemyFree,
		requests: slices.Concat(burst(ethCall, 1, 115, 0), burst(ethCall, 1, 50, time.Second)),
		faults:   []fault{{kind: crashNode, at: 500 * ms}},
	}, served(165))
}

func TestCleanRestartDuringPartitionLeavesNothingUnaccounted(t *testing.T) {
	p := plan{maxWait: 2 * time.Second, windows: []window{period("day", 1_000_000, day)}, calls: []call{chat(400, 100)}}
	requests := arrivals(seeded.NewDice(1, 0), p.calls, 3, 10, 4*time.Second)
	play(t, scenario{
		plan: p, nodes: 3, latency: 800 * ms, requests: requests,
		faults: []fault{{kind: partition, at: 3 * time.Second, length: 10 * time.Second}, {kind: restartNode, at: 6 * time.Second}},
	}, served(len(requests)))
}

func TestBudgetEndsWhileRequestsConnect(t *testing.T) {
	budget := period("budget", 30, 0)
	budget.budget = true
	play(t, scenario{
		plan:          plan{windows: []window{bucket("second", 1000, time.Second), budget}, calls: []call{fixed(1)}},
		connect:       200 * ms,
		untilMonthEnd: time.Second,
		requests:      slices.Concat(burst(fixed(1), 1, 30, 900*ms), burst(fixed(1), 1, 30, 2*time.Second)),
	}, served(30))
}

// The response costs more than the node's whole standby share, so the node stops with a debt.
func TestDebtSurvivesRestartDuringPartition(t *testing.T) {
	expensive := chat(100, 5000)
	play(t, scenario{
		plan:     plan{windows: []window{period("day", 10_000, day)}, calls: []call{chat(100, 100), expensive}},
		nodes:    3,
		latency:  800 * ms,
		requests: burst(expensive, 1, 1, 0),
		faults:   []fault{{kind: partition, at: 500 * ms, length: 10 * time.Second}, {kind: restartNode, at: 3 * time.Second}},
	}, served(1))
}

// The owner of zerion-demo's slot uses it while the controller stalls. In about one run of three, it
// is heard again before the node that had borrowed the slot.
func TestBorrowedSlotIsNotFreeAfterItsOwnerUsedIt(t *testing.T) {
	for range 10 {
		play(t, drawShort(483), served(15))
	}
}

// The account is renamed, and the controller crashes until a later period has begun.
func TestStandbyShareOfAFormerNameIsWithheldAfterATakeover(t *testing.T) { play(t, draw(2093)) }

// The plan's two windows have the same prices but different usual ones, and the only node loses its disk.
func TestStandbyShareIsWhatOtherWindowsCouldAdmit(t *testing.T) { play(t, draw(2312)) }

// Each of these seeds has shown a wrong total in the status.
func TestSeedsOfCorrectedTotals(t *testing.T) {
	for name, seed := range map[string]int{
		"units refunded on standby count as used after a crash":   264,
		"a clean stop after a restore leaves units unaccounted":   1444,
		"a lost store loses a budget that was just renamed":       1465,
		"a standby share mixes the prices of different requests":  1917,
		"a restore turns unaccounted units into used ones":        2262,
		"a restarted node's share of a former name is unreported": 2536,
		"a future date and a past one count in the next month":    1658,
		"a debt beyond the limit is reserved in a loop":           1083,
		"two past dates refill the month":                         20261632,
	} {
		t.Run(name, func(t *testing.T) { play(t, draw(seed)) })
	}
}

// Each of these seeds has shown a fault.
func TestSeedsOfCorrectedFaults(t *testing.T) {
	if testing.Short() {
		t.Skip("too long for -short")
	}
	for name, seed := range map[string]int{
		"thousandths are claimed in a loop":           70,
		"spent stock is taken for foreign use":        80,
		"standby units hide a crashed node's stock":   279,
		"a clean stop forgets a crashed node's stock": 1211,
		"a counter turns unaccounted units into used": 1710,
		"a late response postpones the reset":         2561,
	} {
		t.Run(name, func(t *testing.T) { play(t, drawShort(seed)) })
	}
}

// The loan of an idle node's share must not end while its entry is repeated.
func TestIdleSharesStayInThePool(t *testing.T) {
	t.Run("a bucket", func(t *testing.T) { play(t, draw(1180)) })
	t.Run("a sliding window", func(t *testing.T) { play(t, draw(2824)) })
}

// A request costs more than its node owns of an empty sliding window, and NATS is 75 ms away.
func TestRequestWaitsForRecalledSlots(t *testing.T) { play(t, draw(70613)) }
