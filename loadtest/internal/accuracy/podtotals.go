package accuracy

import (
	"context"
	"fmt"
	"math"
	"time"

	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/status"
)

// total is a plan's day or month, in ordinary requests.
type total struct {
	window            string
	cost              float64 // of a request, in the plan's units
	used, unaccounted float64 // by the controller
	arrived           float64 // at the provider
}

// total asks the controller and the provider. It is empty if the controller does not tell.
func (c *podCluster) total(ctx context.Context, run *planRun) total {
	doc, err := c.control.Status(ctx)
	if err != nil {
		return total{}
	}
	return totalIn(&doc, run)
}

func totalIn(doc *status.Document, run *planRun) (t total) {
	for _, account := range doc.Providers[run.account()].Accounts {
		for _, w := range account.Windows { // The longest comes first, so a day replaces a month.
			if w.Name == "month" || w.Name == "day" {
				t.window = w.Name
				t.cost = w.Limit / run.plan.long.limit
				t.used = math.Round(w.Used / t.cost)
				t.unaccounted = math.Round(w.Unaccounted / t.cost)
			}
		}
	}
	t.arrived = float64(run.server.Stats(run.plan.provider).Authorized)
	return t
}

// totalsPatience covers the delay of reports and of the status.
const totalsPatience = 5 * sec

// expectTotals holds each plan's total against a target, and notes the figures in its row.
func (c *podCluster) expectTotals(ctx context.Context, target string, kept func(*planRun, total) bool) {
	for _, run := range c.runs {
		var t total
		ok := rig.Poll(ctx, totalsPatience, 200*time.Millisecond, func() bool {
			t = c.total(ctx, run)
			return t.window != "" && kept(run, t)
		})
		row := c.rows[run]
		row.Targets += ", " + target
		row.Note = fmt.Sprintf("%s: %g used, %g unaccounted, %g at the provider", t.window, t.used, t.unaccounted, t.arrived)
		if !ok {
			row.miss("not %s (%s)", target, row.Note)
		}
	}
}

func exactTotal(_ *planRun, t total) bool { return t.used == t.arrived && t.unaccounted == 0 }

func boundedTotal(_ *planRun, t total) bool {
	return t.used <= t.arrived && t.arrived <= t.used+t.unaccounted
}
