package cluster

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/status"
)

// The node that has spent a budget is replaced. The nodes that run during the restore know the account's total, and
// nothing of the budget or only an older figure.
func TestEstimateOfABudgetOutlastsNodesThatDoNotKnowIt(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		for _, isReplaced := range []bool{true, false} {
			e2e.RunVirtual(t, fmt.Sprint(nodes, " nodes, replaced: ", isReplaced), func(t *testing.T) {
				b := start(t, nodes, budgetOf("{limit: 1200, per: 1h}"))
				time.Sleep(3 * time.Second) // virtual
				served := 0
				for i := range nodes {
					served += b.spend(i, 30/nodes)
				}
				time.Sleep(70 * time.Second) // virtual
				b.MustStopController()
				backup := b.backUp()
				rig.Must(t, b.StartController())
				time.Sleep(5 * time.Second) // virtual
				served += b.spend(0, 15)
				time.Sleep(70 * time.Second) // virtual
				if isReplaced {
					b.Transport.CloseIdleConnections()
					rig.Must(t, b.Nodes[0].Stop(t.Context()))
					rig.Must(t, os.RemoveAll(filepath.Join(b.Dir, "node-1")))
					rig.Must(t, b.RestartNode(0))
					time.Sleep(5 * time.Second) // virtual
				}
				b.MustStopController()
				b.restore(backup)
				rig.Must(t, b.StartController())
				time.Sleep(25 * time.Second) // virtual

				w := b.budget()
				isNamed := slices.ContainsFunc(b.Status(b.ControlURL()).Problems, func(p status.Problem) bool {
					return p.Kind == "totals_restored" && slices.Contains(p.Subjects, "job/alchemy")
				})
				if int(w.Used+w.Unaccounted) < served || (w.Unaccounted > 0) != isReplaced || isNamed != isReplaced {
					t.Errorf("%d were served, and the status names the budget: %v: %+v", served, isNamed, w)
				}
				if m := b.Month(); int(m.Used) < served || int(m.Used) > served+3*nodes { // The stock may count as used.
					t.Errorf("%d were served: %+v", served, m)
				}
			})
		}
	}
}
