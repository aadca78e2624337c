package features

import (
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/cluster"
)

// startPaced starts a node with paced providers before one server.
func startPaced(t *testing.T, providers map[string]string, options ...func(*cluster.Options)) *e2e.Cluster {
	server := e2e.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprint(w, `{}`)
	}))
	doc := "rate_limit: {}\nproxy: {cache_ttl: 1m}\nplans: {daily: {windows: {day: {limit: 2000, per: day}}}}\nproviders:\n"
	for name, settings := range providers {
		doc += fmt.Sprintf("  %s: {%s, upstream: %q, auth: {type: none}, stretch_ttl: {auto: true, max_age: 30m}}\n", name, settings, server.URL)
	}
	return e2e.Start(t, 1, doc, options...)
}

// ageOf sends a request that must be served, and returns the age of the response.
func ageOf(t *testing.T, c *e2e.Cluster, path string) time.Duration {
	t.Helper()
	got := c.Client.Get(c.URL(0) + path)
	if got.Status != http.StatusOK || got.Header.Get("X-Degraded") != "" {
		t.Fatalf("%s at %s: %+v", path, time.Now().UTC().Format(time.TimeOnly), got)
	}
	seconds, _ := strconv.Atoi(got.Header.Get("Age"))
	return time.Duration(seconds) * time.Second
}

// The providers share one day, because its idle seconds cost more than its requests.
func TestPacedDay(t *testing.T) {
	midnight := time.Date(2026, time.December, 10, 0, 0, 0, 0, time.UTC)
	// Each of these needs less than the 300 requests of its day at an age of 30 minutes.
	wallets := []struct {
		provider        string
		count, from, to int
	}{{"allday", 6, 0, 24}, {"office", 10, 8, 18}, {"evening", 15, 18, 24}}
	e2e.VirtualAt(t, midnight, func(t *testing.T) {
		providers := map[string]string{"burst": "plan: daily"}
		for _, w := range wallets {
			providers[w.provider] = "preset: zerion-demo"
		}
		c := startPaced(t, providers)
		var ages, polls time.Duration
		// With whole minutes, a poll would find its response exactly as old as max_age, and latency would decide.
		const step = time.Minute - 100*time.Millisecond
		for minute := range int(24 * time.Hour / step) {
			time.Sleep(time.Until(midnight.Add(time.Duration(minute) * step))) // virtual

			// This provider's day costs 1,608 of 2,000 requests without pacing. 120 of them come at 01:00.
			unique := min(minute%6, 1)
			if minute == 60 {
				unique += 120
			}
			for i := range unique {
				ageOf(t, c, fmt.Sprint("/burst/", minute, "/", i))
			}
			if minute%5 == 0 {
				age := ageOf(t, c, "/burst/price")
				ages, polls = ages+age, polls+1
				if age > 0 && minute >= 9*60 {
					t.Errorf("the price is %s old in minute %d, over eight hours after the burst", age, minute)
				}
			}

			for _, w := range wallets {
				if hour := time.Now().UTC().Hour(); minute%2 != 0 || hour < w.from || hour >= w.to {
					continue
				}
				for i := range w.count {
					ageOf(t, c, fmt.Sprintf("/%s/v1/wallets/0x%d/portfolio", w.provider, i))
					time.Sleep(time.Second) // virtual; the plan also has a rate limit
				}
			}
		}
		t.Logf("mean age of the price: %s", ages/polls)
		if ages/polls > 4*time.Minute {
			t.Error("want at most 4 minutes")
		}
	})
}

// 200 of the month's 10,000 credits are left for its last hour, in which one URL costs 60 at most.
func TestEndOfMonthIsNotPacedIfTheRestSuffices(t *testing.T) {
	e2e.VirtualAt(t, time.Date(2026, time.November, 30, 23, 0, 0, 0, time.UTC), func(t *testing.T) {
		c := startPaced(t, map[string]string{"market": "preset: coingecko-demo"}, e2e.Controlled)
		got := c.Client.Send(http.MethodPut, c.ControlURL()+"/api/v1/accounts/market/default/windows/month/used?wait=5s", `{"used": 9800}`)
		if got.Status != http.StatusOK {
			t.Fatalf("setting the total: %+v", got)
		}
		for range 8 {
			if age := ageOf(t, c, chartPath); age > 0 {
				t.Fatalf("a response is %s old at %s", age, time.Now().UTC().Format(time.TimeOnly))
			}
			time.Sleep(70 * time.Second) // virtual
		}
	})
}

// The burst leaves the spending behind the period, so the total alone would cause no pressure.
func TestPacingOutlastsARestart(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		e2e.RunVirtual(t, fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			m := startMarketPer(t, nodes, 200, "10m", "stretch_ttl: {auto: true, max_age: 30s}")
			time.Sleep(3 * time.Minute) // virtual
			m.spend(45)
			if nodes == 1 {
				m.CrashNode(0)
				mustStart(m.Cluster, m.RestartNode(0))
			} else {
				m.CrashController()
				mustStart(m.Cluster, m.StartController())
				m.Converged(nodes)
			}
			m.Client.Get(m.URL(0) + chartPath)
			time.Sleep(5 * time.Second) // virtual
			if got := m.Client.Get(m.URL(0) + chartPath); !isPaced(got) {
				t.Errorf("not paced: %+v", got)
			}
		})
	}
}

// Requests that do not repeat go on at 70 % of the affordable rate. Only the nodes' reports tell the leader that
// pacing saves nothing, so that it need not hold quota back.
func TestPacingEndsAfterBurstInCluster(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		m := startMarket(t, 2, 400, "stretch_ttl: {auto: true, max_age: 30s}")
		m.spend(60)
		m.expectAccounts(t, `"age_seconds":30`)
		for i := range 140 {
			m.Client.Get(m.URL(i%2) + "/market/api/v3/key")
			time.Sleep(time.Second) // virtual
		}
		if got := m.Client.Get(m.ControlURL() + "/api/v1/accounts").Body; strings.Contains(got, "age_seconds") {
			t.Errorf("still paced: %s", got)
		}
	})
}

// The nodes spend at two thirds of the affordable rate. The returning leader learns of two minutes of that at once.
func TestSpendingWithoutALeaderIsNoBurst(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		m := startMarketPer(t, 2, 600, "10m", "stretch_ttl: {auto: true, max_age: 30s}")
		spendFor := func(seconds int) {
			for range seconds / 3 {
				m.spend(2)
			}
		}
		spendFor(90)
		m.CrashController()
		spendFor(120)
		mustStart(m.Cluster, m.StartController())
		m.Converged(2)
		spendFor(3)
		m.Client.Get(m.URL(0) + chartPath)
		time.Sleep(2 * time.Second) // virtual
		if got := m.Client.Get(m.URL(0) + chartPath); isPaced(got) {
			t.Errorf("paced: %+v", got)
		}
	})
}
