package scenario

import (
	"encoding/json"
	"math"
	"net/http"
	"time"

	"apiproxy.internal/loadtest/fakeprovider/sockets"
	"apiproxy.internal/loadtest/internal/rig"
)

// judgeUsage extends the second rule to the usage reports, which a standalone node does not have. They grow
// by what a subscription is billed, and then stand still. Without a fault, they equal the whole bill.
func (r *run) judgeUsage() {
	if r.nodes == 0 {
		return
	}
	const reported = 3 * time.Second
	time.Sleep(reported) // virtual
	before := r.usage()
	if r.plan.preset == alchemyFree.preset {
		time.Sleep(2 * time.Second) // virtual; the bucket refills
		rig.Must(r.t, sockets.Subscribe(r.cluster.Client.Transport.DialContext, r.cluster.URL(0)+"/api", nil))
	}
	time.Sleep(reported) // virtual
	r.mu.Lock()
	billed, billedOnSockets := 0.0, float64(r.billedOnSockets)
	for _, c := range r.charges {
		billed += float64(c.call.cost)
	}
	r.mu.Unlock()
	for by, charged := range r.usage() {
		if math.Abs(charged-before[by]-billedOnSockets) > rounding {
			r.t.Errorf("usage by %s: went from %v to %v, and sockets were billed %v", by, before[by], charged, billedOnSockets)
		}
		if len(r.faults)+len(r.earlier) == 0 && math.Abs(before[by]-billed) > rounding {
			r.t.Errorf("usage by %s: %v, and %v were billed", by, before[by], billed)
		}
	}
}

// usage is the sum of each report.
func (r *run) usage() map[string]float64 {
	sums := map[string]float64{}
	for _, by := range []string{"provider", "account", "cost", "caller", "day"} {
		url := r.cluster.ControlURL() + "/api/v1/usage?from=" + r.started.Add(-day).UTC().Format(time.DateOnly) + "&by=" + by
		response, err := r.cluster.Client.Try(http.MethodGet, url, "", "Authorization", "Bearer "+adminToken)
		rig.Must(r.t, err)
		var report struct{ Rows []struct{ Charged float64 } }
		if response.Status != http.StatusOK || json.Unmarshal([]byte(response.Body), &report) != nil {
			r.t.Fatalf("usage by %s: %d %s", by, response.Status, response.Body)
		}
		sums[by] = 0
		for _, row := range report.Rows {
			sums[by] += row.Charged
		}
	}
	return sums
}

func (r *run) billSocket(cost int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.billedOnSockets += cost
}
