package cluster

import (
	"fmt"
	"testing"
	"time"

	"apiproxy.internal/dataplane/node"
	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/fakeprovider"
	"apiproxy.internal/loadtest/fakeprovider/meter"
	"apiproxy.internal/loadtest/internal/cluster"
	"apiproxy.internal/loadtest/internal/clustertest"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/config"
)

// counted is what the provider has counted of the account's window, by the times at which
// nodes admitted.
func counted(t testing.TB, s *fakeprovider.Server) meter.Usage {
	t.Helper()
	u := s.Usage(true)[0].Windows[0]
	if u.Over() > 0 || u.Used == 0 {
		t.Errorf("%s units too many: %+v", u.Over(), u)
	}
	return u
}

// Ten nodes spend a total as one central counter would that sees the same requests.
func TestPeriodsInACluster(t *testing.T) { e2e.Virtual(t, testPeriodsInACluster) }

func testPeriodsInACluster(t *testing.T) {
	const length, periods = 20 * time.Second, 6
	const limit = 20_000
	var costs []int
	for cost := 1; cost <= 500; cost += 11 {
		costs = append(costs, cost)
	}
	yaml := clustertest.Plan("alchemy", fmt.Sprintf("{limit: %d, per: %s, shape: period}", limit, length), costs)
	b := start(t, 10, yaml, admittedAt)
	clustertest.Judge(t, b.Provider, yaml)
	// Three times what there is.
	clients := 20
	pause := time.Duration(clients) * length / (3 * limit / 250)
	until := time.Now().Truncate(length).Add(time.Duration(periods+1) * length)
	trace := b.Spend(clients, pause, until, costs, b.URLs("/alchemy"))

	ideal, spent, wrongly := map[time.Time]int{}, map[time.Time]int{}, 0
	for _, s := range trace {
		if p := s.Begin.Truncate(length); ideal[p]+s.Cost <= limit {
			ideal[p] += s.Cost
		}
		if s.Status == 200 {
			spent[s.End.Truncate(length)] += s.Cost
		}
	}
	for _, s := range trace {
		if s.Status == 429 && spent[s.End.Truncate(length)]+s.Cost <= limit && s.Begin.Truncate(length).Equal(s.End.Truncate(length)) {
			wrongly++
		}
	}
	// Of the first period only a part was seen, in which a late request is missing.
	delete(ideal, trace[0].Begin.Truncate(length))
	delete(spent, trace[0].Begin.Truncate(length))
	sum := func(all map[time.Time]int) (n int) {
		for _, x := range all {
			n += x
		}
		return n
	}
	t.Logf("%d requests, %d units spent, %d by a central counter, %d refused although nobody else used what they cost", len(trace), sum(spent), sum(ideal), wrongly)
	for _, p := range counted(t, b.Provider).Periods {
		t.Logf("%s: %s of %d", time.Unix(0, p.Begin).Format("15:04:05"), p.Used, limit)
	}
	if sum(spent)*100 < sum(ideal)*99 {
		t.Error("less than 99 % of it was used")
	}
	if wrongly*10_000 > len(trace) {
		t.Error("too many were refused")
	}
}

func admittedAt(o *cluster.Options) {
	o.Node = func(_ int, o *node.Options) { o.DrainDelay, o.DebugAdmittedAt = 0, true }
}

// A window of which a request costs an eighth is as exact over ten nodes as one bucket.
func TestThinWindowInACluster(t *testing.T) { e2e.Virtual(t, testThinWindowInACluster) }

func testThinWindowInACluster(t *testing.T) {
	yaml := clustertest.Plan("alchemy", "{limit: 500, per: 10s, shape: bucket}", []int{60})
	b := start(t, 10, yaml, admittedAt)
	clustertest.Judge(t, b.Provider, yaml)
	begin := time.Now()
	trace := b.Spend(5, 200*time.Millisecond, begin.Add(6*time.Second), []int{60}, b.URLs("/alchemy"))
	admitted := 0
	for _, s := range trace {
		if s.Status == 200 {
			admitted++
		}
	}
	ideal := int(500+50*trace[len(trace)-1].Begin.Sub(trace[0].End).Seconds()) / 60
	t.Logf("%d of %d requests admitted, by one bucket %d", admitted, len(trace), ideal)
	counted(t, b.Provider)
	if admitted < ideal-1 { // the last one may have become due after the last request
		t.Error("too few")
	}
}

// The leader is killed just before a boundary, and another one begins: two periods, each
// with one total.
func TestLeaderKilledAtABoundary(t *testing.T) { e2e.Virtual(t, testLeaderKilledAtABoundary) }

func testLeaderKilledAtABoundary(t *testing.T) {
	const length, limit = 8 * time.Second, 2000
	costs := []int{1, 2, 3, 5, 7, 10}
	yaml := clustertest.Plan("alchemy", fmt.Sprintf("{limit: %d, per: %s, shape: period}", limit, length), costs)
	b := start(t, 3, yaml, admittedAt)
	clustertest.Judge(t, b.Provider, yaml)
	boundary := time.Now().Truncate(length).Add(length)
	if time.Until(boundary) < 2*time.Second {
		boundary = boundary.Add(length)
	}
	done := make(chan error)
	go func() {
		<-time.After(time.Until(boundary) - 700*time.Millisecond)
		b.CrashController()
		done <- b.StartController()
	}()
	trace := b.Spend(8, 5*time.Millisecond, boundary.Add(length-500*time.Millisecond), costs, b.URLs("/alchemy"))
	rig.Must(t, <-done)
	u := counted(t, b.Provider)
	for _, p := range u.Periods {
		t.Logf("from %v: %s of %d", time.Unix(0, p.Begin).Sub(boundary), p.Used, limit)
	}
	if last := u.Periods[len(u.Periods)-1]; last.Used*100 < limit*config.Unit*98 {
		t.Errorf("%s were used after the boundary of %d requests", last.Used, len(trace))
	}
}
