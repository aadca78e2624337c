package cluster

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/clustertest"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/status"
)

// An eighth of the budget is divided among all three nodes, whether or not one of them has used it.
func TestSmallBudgetIsServedThroughARestartOfTheController(t *testing.T) {
	for limit, share := range map[int]int{20: 1, 50: 2} {
		for before := range 2 {
			e2e.RunVirtual(t, fmt.Sprintf("%d of %d used", before, limit), func(t *testing.T) {
				b := start(t, 3, clustertest.Plan("alchemy", "{limit: 10000, per: month}", []int{1})+
					fmt.Sprintf("callers: {job: {addresses: [127.0.0.0/8], budgets: {alchemy: {units: {limit: %d, per: day}}}}}\n", limit))
				time.Sleep(5 * time.Second) // virtual
				b.spend(0, before)
				time.Sleep(4 * time.Second) // virtual
				b.MustStopController()
				for i := range 3 * share {
					time.Sleep(500 * time.Millisecond) // virtual
					if a := b.Get(b.URL(i%3) + "/alchemy/bytes/1"); a.Status != http.StatusOK {
						t.Errorf("request %d during the restart: %d %s", i, a.Status, a.Body)
					}
				}
			})
		}
	}
}

// Twenty nodes with empty disks come and vanish beside the steady ones.
func TestVanishedNodesWithholdABoundedPart(t *testing.T) {
	const vanishing, month, budget = 20, 10000, 2000
	yaml := clustertest.Plan("alchemy", "{limit: 10000, per: month}", []int{1}) + shippedLostAfter +
		"callers: {job: {addresses: [127.0.0.0/8], budgets: {alchemy: {units: {limit: 2000, per: day}}}}}\n"
	for name, row := range map[string]struct{ steady, atOnce, requests int }{
		"one at a time":             {3, 1, 2},
		"beside one node":           {1, 4, 2},
		"all at once":               {3, vanishing, 2},
		"while the budget was idle": {3, 2, 0},
	} {
		e2e.RunVirtual(t, name, func(t *testing.T) {
			b := start(t, row.steady, yaml)
			served := 0
			for range vanishing / row.atOnce {
				first := len(b.Nodes)
				for range row.atOnce {
					rig.Must(t, b.AddNode())
				}
				time.Sleep(2 * time.Second) // virtual
				for i := range b.Nodes {
					if i < row.steady || i >= first {
						served += b.spend(i, row.requests)
					}
				}
				time.Sleep(2 * time.Second) // virtual
				b.Transport.CloseIdleConnections()
				for i := first; i < len(b.Nodes); i++ {
					b.VanishNode(i)
				}
				time.Sleep(3 * time.Second) // virtual
			}
			time.Sleep(25 * time.Second) // virtual
			for i := range row.steady {
				served += b.spend(i, 1)
			}
			time.Sleep(3 * time.Second) // virtual
			for _, w := range []status.Window{b.Month(), b.budget()} {
				if w.Standby == 0 || w.Unaccounted == 0 || w.Standby+w.Unaccounted > w.Limit*15/100 {
					t.Errorf("after %d requests: %+v", served, w)
				}
			}

			b.MustStopController()
			for i := range 6 { // This is 100 a minute.
				if a := b.Get(b.URL(i%row.steady) + "/alchemy/bytes/1"); a.Status != http.StatusOK {
					t.Errorf("request %d during the restart: %d %s", i, a.Status, a.Body)
				}
				time.Sleep(600 * time.Millisecond) // virtual
			}
			rig.Must(t, b.StartController())
			time.Sleep(20 * time.Second) // virtual

			for i := row.steady; i < len(b.Nodes); i++ {
				b.API("DELETE", fmt.Sprint("/api/v1/nodes/node-", i+1), "")
			}
			time.Sleep(3 * time.Second) // virtual
			if m, w := b.Month(), b.budget(); m.Standby < month/10 || w.Standby < budget/10 {
				t.Errorf("after the operator's word: %+v, %+v", m, w)
			}
		})
	}
}
