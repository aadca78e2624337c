// These tests check that the status lists what callers experience, and nothing else.

package features

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/cluster"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/status"
)

// watched is a proxy with the provider api, whose status a test reads.
type watched struct {
	*e2e.Cluster
	t        *testing.T
	upstream atomic.Int64 // the status with which the provider responds
	sent     atomic.Int64
	posted   atomic.Int64 // to the webhook
}

// ownPlan takes the windows of a plan.
const ownPlan = `
plans: {own: {windows: {%s}}}
providers:
  api: {upstream: UPSTREAM, plan: own, retry: {times: 0}, cache_ttl: 1m, circuit_breaker: {failure_threshold: 100}}
`

const largeMonth = "month: {limit: 1M, per: month}"

// inEachLayout runs a test at noon on the 10th: standalone, with a controller, and on three nodes.
func watchEachLayout(t *testing.T, yaml string, test func(w *watched)) {
	for _, layout := range []string{"standalone", "run", "fleet"} {
		t.Run(layout, func(t *testing.T) { watchLayout(t, layout, yaml, test) })
	}
}

func watchLayout(t *testing.T, layout, yaml string, test func(w *watched)) {
	e2e.VirtualAt(t, time.Date(2026, time.December, 10, 12, 0, 0, 0, time.UTC), func(t *testing.T) {
		w := &watched{t: t}
		w.upstream.Store(http.StatusOK)
		provider := e2e.NewServer(t, http.HandlerFunc(func(out http.ResponseWriter, _ *http.Request) {
			time.Sleep(50 * time.Millisecond) // virtual
			out.WriteHeader(int(w.upstream.Load()))
		}))
		nodes := map[string]int{"standalone": 1, "run": 1, "fleet": 3}[layout]
		var options []func(*cluster.Options)
		if layout != "standalone" {
			options = append(options, e2e.Controlled)
		}
		webhook := e2e.NewServer(t, http.HandlerFunc(func(http.ResponseWriter, *http.Request) { w.posted.Add(1) }))
		urlFile := filepath.Join(t.TempDir(), "url")
		rig.Must(w.t, os.WriteFile(urlFile, []byte(webhook.URL), 0o600))
		w.Cluster = e2e.Start(t, nodes, strings.NewReplacer("UPSTREAM", provider.URL, "WEBHOOK", urlFile).Replace(yaml), options...)
		test(w)
	})
}

func (w *watched) status() status.Document {
	if w.Controller != nil {
		return w.Controller.Status()
	}
	return w.Nodes[0].Status()
}

func (w *watched) window(name string) status.Window {
	windows := w.status().Providers["api"].Accounts[0].Windows
	return windows[slices.IndexFunc(windows, func(x status.Window) bool { return x.Name == name })]
}

// miss sends a request that is not in the cache. The nodes take turns.
func (w *watched) miss() e2e.Answer {
	n := int(w.sent.Add(1))
	return w.Client.Get(fmt.Sprint(w.URL(n%len(w.Nodes)), "/api/item/", n))
}

func (w *watched) misses(count, wantStatus int) {
	w.t.Helper()
	for range count {
		if got := w.miss(); got.Status != wantStatus {
			w.t.Fatalf("request %d: %d %s, want %d", w.sent.Load(), got.Status, got.Body, wantStatus)
		}
		time.Sleep(time.Second) // virtual
	}
}

// after waits, and then demands exactly these problems. Forecasts are left out.
func (w *watched) after(pause time.Duration, kinds ...string) []status.Problem {
	w.t.Helper()
	time.Sleep(pause) // virtual
	problems := slices.DeleteFunc(w.status().Problems, func(p status.Problem) bool { return p.Kind == "quota_runs_out" })
	if !slices.EqualFunc(problems, kinds, func(p status.Problem, kind string) bool { return p.Kind == kind }) {
		w.t.Fatalf("after %v: got %+v, want %q", pause, problems, kinds)
	}
	return problems
}

func (w *watched) setUsed(window string, used int) {
	w.t.Helper()
	got := w.Client.Send("PUT", w.ControlURL()+"/api/v1/accounts/api/default/windows/"+window+"/used?wait=10s", fmt.Sprintf(`{"used":%d}`, used))
	if got.Status != http.StatusOK {
		w.t.Fatalf("%d %s", got.Status, got.Body)
	}
}

func TestRefusedBurstStaysListed(t *testing.T) {
	const yaml = `providers: {api: {preset: zerion-demo, upstream: UPSTREAM, max_wait: 1s, cache_ttl: 1m}}`
	watchEachLayout(t, yaml, func(w *watched) {
		var refused atomic.Int64
		e2e.Together(12, func(int) {
			if w.miss().Status == http.StatusTooManyRequests {
				refused.Add(1)
			}
		})
		time.Sleep(5 * time.Second) // virtual
		w.misses(1, http.StatusOK)
		w.after(10*time.Second, "not_served")
		p := w.after(2*time.Minute, "not_served")[0]
		share := float64(refused.Load()) / 13
		if p.Detail != "api (second)" || !strings.Contains(p.Remedy, "max_wait") || p.Level != status.LevelWarn || p.Effects[0].Ratio < share-0.01 || p.Effects[0].Ratio > share+0.01 {
			w.t.Errorf("%d were refused: %+v", refused.Load(), p)
		}
		if w.Controller == nil {
			w.after(14 * time.Minute)
		}
	})
}

func TestOneRefusalOrFailureRaisesNothing(t *testing.T) {
	yaml := "rate_limit: {per_provider: {api: {rate: 1/m, burst: 4}}}" + fmt.Sprintf(ownPlan, largeMonth)
	watchLayout(t, "standalone", yaml, func(w *watched) {
		w.misses(3, http.StatusOK)
		w.upstream.Store(http.StatusBadGateway)
		w.misses(1, http.StatusBadGateway)
		w.misses(1, http.StatusTooManyRequests)
		for range 30 {
			w.after(time.Second)
		}
	})
}

func TestOnlyTheProviderClearsItsFailure(t *testing.T) {
	watchEachLayout(t, fmt.Sprintf(ownPlan, largeMonth), func(w *watched) {
		stored := w.URL(0) + "/api/stored"
		w.Client.Get(stored)
		w.upstream.Store(http.StatusBadGateway)
		w.misses(4, http.StatusBadGateway)
		if got := w.Client.Get(stored); got.Status != http.StatusOK {
			w.t.Fatalf("the cache hit: %d", got.Status)
		}
		w.after(30*time.Second, "not_served")
		w.upstream.Store(http.StatusOK)
		w.misses(1, http.StatusOK)
		w.after(3 * time.Second)
	})
}

func TestDegradedResponsesShowTheFailure(t *testing.T) {
	watchEachLayout(t, fmt.Sprintf(ownPlan, largeMonth), func(w *watched) {
		stored := w.URL(0) + "/api/stored"
		w.Client.Get(stored)
		w.upstream.Store(http.StatusBadGateway)
		time.Sleep(61 * time.Second) // virtual
		for range 3 {
			if got := w.Client.Get(stored); got.Header.Get("X-Degraded") == "" {
				w.t.Fatalf("not degraded: %d", got.Status)
			}
			time.Sleep(5 * time.Second) // virtual
		}
		if p := w.after(15*time.Second, "not_served")[0]; p.Effects[0].Cause != "provider_error" {
			w.t.Errorf("%+v", p)
		}
	})
}

func TestEverySecondFailureIsListed(t *testing.T) {
	watchEachLayout(t, fmt.Sprintf(ownPlan, largeMonth), func(w *watched) {
		for turn := range 14 {
			code := []int{http.StatusBadGateway, http.StatusOK}[turn%2]
			w.upstream.Store(int64(code))
			w.misses(1, code)
			time.Sleep(11 * time.Second) // virtual
			if turn >= 8 {
				w.after(0, "not_served")
			}
		}
	})
}

func TestRefusedNightlyJobIsSeenInTheMorning(t *testing.T) {
	const callers = `callers: {job: {addresses: [0.0.0.0/0], deny: {api: [{path: /item/*}]}}}`
	watchLayout(t, "standalone", fmt.Sprintf(ownPlan, largeMonth)+callers, func(w *watched) {
		w.misses(2, http.StatusForbidden)
		w.after(time.Minute)
		w.misses(1, http.StatusForbidden)
		if p := w.after(8*time.Hour, "not_served")[0]; !slices.Equal(p.Effects[0].Callers, []string{"job"}) {
			w.t.Errorf("%+v", p)
		}
		w.Client.Get(w.URL(0) + "/api/allowed")
		w.after(time.Second)
	})
}

// spendAll sends requests until each node has refused some.
func (w *watched) spendAll() {
	for refused := 0; refused < 6; {
		if w.miss().Status != http.StatusOK {
			refused++
		}
		time.Sleep(time.Second) // virtual
	}
}

func TestMonthIsSpentAfterACrash(t *testing.T) {
	watchEachLayout(t, fmt.Sprintf(ownPlan, "month: {limit: 40, per: month}")+"notify: [{url_file: WEBHOOK, events: [spent]}]", func(w *watched) {
		w.misses(6, http.StatusOK)
		w.CrashNode(0)
		rig.Must(w.t, w.RestartNode(0))
		time.Sleep(10 * time.Second) // virtual
		w.spendAll()
		w.after(2*time.Minute, "quota_spent", "units_unaccounted")
		if month := w.window("month"); !month.Spent || month.Unaccounted == 0 {
			w.t.Errorf("%+v", month)
		}
		if w.Controller == nil {
			return
		}
		series := e2e.Series(w.t, w.Client.Get(w.ControlURL()+"/metrics").Body)
		if got := series[`api_proxy_quota_spent{account="default",provider="api",window="month"}`]; got != 1 {
			w.t.Errorf("the alert reads %v", got)
		}
		if got := w.posted.Load(); got != 1 {
			w.t.Errorf("%d notifications", got)
		}
		w.setUsed("month", 10)
		w.after(3 * time.Second)
	})
}

func TestMonthIsSpentWhileLostNodesHoldTheRest(t *testing.T) {
	watchLayout(t, "fleet", fmt.Sprintf(ownPlan, "month: {limit: 100, per: month}"), func(w *watched) {
		w.misses(9, http.StatusOK)
		for i := range w.Nodes {
			w.ReplaceNode(i)
		}
		time.Sleep(15 * time.Second) // virtual
		w.spendAll()
		w.after(time.Minute, "quota_spent", "share_withheld", "share_withheld", "share_withheld", "units_unaccounted")
	})
}

func TestWindowBeyondItsWarn(t *testing.T) {
	watchLayout(t, "run", fmt.Sprintf(ownPlan, "month: {limit: 1000, per: month, warn: 20%}"), func(w *watched) {
		w.setUsed("month", 250) // 31 % of the month have passed.
		w.after(3 * time.Second)
		w.setUsed("month", 996)
		if p := w.after(3*time.Second, "quota_low")[0]; p.Detail != "(month 99 %)" {
			w.t.Errorf("%+v", p)
		}
	})
}

func TestResetClearsASpentDay(t *testing.T) {
	watchEachLayout(t, fmt.Sprintf(ownPlan, `day: {limit: 10, per: day, at: "12:02"}`), func(w *watched) {
		w.spendAll()
		w.after(30*time.Second, "quota_spent")
		w.after(80 * time.Second)
	})
}

func TestRefillAfterARestartIsNoUse(t *testing.T) {
	for _, window := range []string{"{limit: 600, per: 1m, shape: bucket}", "{limit: 600, per: 1m, shape: rolling}"} {
		watchEachLayout(t, fmt.Sprintf(ownPlan, "rate: "+window), func(w *watched) {
			controlled := w.Controller != nil
			if controlled {
				w.CrashController()
			}
			w.CrashNode(0)
			if controlled {
				rig.Must(w.t, w.StartController())
			}
			rig.Must(w.t, w.RestartNode(0))
			for range 20 {
				time.Sleep(time.Second) // virtual
				if used := w.window("rate").Used; used != 0 {
					w.t.Fatalf("%s: %v are used", window, used)
				}
			}
		})
	}
}

func TestSaturatedRateWindowHasAMetric(t *testing.T) {
	e2e.Slow(t)
	for _, window := range []string{"{limit: 100, per: 10s, shape: bucket}", "{limit: 10, per: 1s, shape: rolling}", "{limit: 600, per: 1m, shape: period}"} {
		for pause, want := range map[time.Duration][2]float64{52 * time.Millisecond: {0.9, 1}, 450 * time.Millisecond: {0.1, 0.4}} {
			watchLayout(t, "run", fmt.Sprintf(ownPlan, "rate: "+window), func(w *watched) {
				var sum, samples float64
				for i := range 200 {
					w.miss()
					time.Sleep(pause) // virtual
					if i >= 100 && i%7 == 0 {
						series := e2e.Series(w.t, w.Client.Get(w.ControlURL()+"/metrics").Body)
						sum += series[`api_proxy_quota_utilisation{account="default",provider="api",window="rate"}`]
						samples++
					}
				}
				if mean := sum / samples; mean < want[0] || mean > want[1] {
					w.t.Errorf("%s with pauses of %v: utilisation %.2f, want %v", window, pause, mean, want)
				}
			})
		}
	}
}

func TestRestoreIsListedUntilCorrected(t *testing.T) {
	watchLayout(t, "run", fmt.Sprintf(ownPlan, largeMonth+`, day: {limit: 1k, per: day, at: "12:03"}`), func(w *watched) {
		data := filepath.Join(w.Dir, "controller")
		restart := func(meanwhile func() error) {
			rig.Must(w.t, w.StopController(w.t.Context()))
			rig.Must(w.t, meanwhile())
			rig.Must(w.t, w.StartController())
		}
		restart(func() error { return os.CopyFS(data+".backup", os.DirFS(data)) })
		w.after(20 * time.Second)
		w.misses(3, http.StatusOK)
		restart(func() error {
			rig.Must(w.t, os.RemoveAll(data))
			return os.CopyFS(data, os.DirFS(data+".backup"))
		})
		if p := w.after(20*time.Second, "totals_restored")[0]; p.Command != "apiproxy accounts used api/default month UNITS" {
			w.t.Errorf("%+v", p)
		}
		w.setUsed("month", int(w.window("month").Used)) // The figure was right.
		restart(func() error { return nil })
		if p := w.after(20*time.Second, "totals_restored")[0]; !strings.Contains(p.Command, " day ") {
			w.t.Errorf("%+v", p)
		}
		w.after(2 * time.Minute)
	})
}

func TestRefusalDuringARestartIsNotUsedUp(t *testing.T) {
	e2e.Slow(t)
	const yaml = `providers: {api: {preset: zerion-demo, upstream: UPSTREAM, cache_ttl: 1m}}`
	for name, interrupt := range map[string]func(w *watched){
		"controller": func(w *watched) {
			rig.Must(w.t, w.StopController(w.t.Context()))
			time.AfterFunc(5*time.Second, func() { rig.Must(w.t, w.StartController()) })
		},
		"all nodes": func(w *watched) {
			for i := range w.Nodes {
				w.ReplaceNode(i)
			}
		},
		"everything": func(w *watched) {
			w.CrashController()
			for i := range w.Nodes {
				w.VanishNode(i)
			}
			rig.Must(w.t, w.StartController())
			for range 3 {
				rig.Must(w.t, w.AddNode())
			}
		},
	} {
		for _, wait := range []string{"0", "5s"} {
			for _, delay := range []time.Duration{0, 300 * time.Millisecond, 2 * time.Second} {
				watchLayout(t, "fleet", yaml, func(w *watched) {
					time.Sleep(5 * time.Second) // virtual
					interrupt(w)
					time.Sleep(delay) // virtual
					// The last node has no standby share, and nothing else has been sent.
					got, err := w.Client.Try("GET", w.URL(len(w.Nodes)-1)+"/api/item", "", "X-Proxy-Max-Wait", wait)
					if err != nil || strings.Contains(got.Body, "used up") {
						w.t.Errorf("%v after a restart of %s, waiting for %s: %v, %s", delay, name, wait, err, got.Body)
					}
					time.Sleep(6 * time.Second) // virtual
				})
			}
		}
	}
}

func TestRefusalAfterARestartSaysWhenToRetry(t *testing.T) {
	watchLayout(t, "run", fmt.Sprintf(ownPlan, "minute: {limit: 2, per: 1m, shape: bucket}"), func(w *watched) {
		w.misses(2, http.StatusOK)
		w.CrashController()
		w.CrashNode(0)
		rig.Must(w.t, w.StartController())
		rig.Must(w.t, w.RestartNode(0))
		time.Sleep(3 * time.Second) // virtual
		got := w.miss()
		if !strings.Contains(got.Body, "have just started") || !strings.Contains(got.Body, `"violated-policies":["api/default/minute"]`) {
			w.t.Fatalf("%d %s", got.Status, got.Body)
		}
		wait, err := time.ParseDuration(got.Header.Get("Retry-After") + "s")
		rig.Must(w.t, err)
		if wait > 31*time.Second {
			w.t.Errorf("Retry-After is %v, but the bucket earns a request in 30 s", wait)
		}
		time.Sleep(wait) // virtual
		w.misses(1, http.StatusOK)
	})
}

func TestRefusalNamesTheControllersSlowDisk(t *testing.T) {
	yaml := fmt.Sprintf(ownPlan, "day: {limit: 100, per: day, on_disconnect: closed}")
	watchLayout(t, "run", yaml, func(w *watched) {
		w.StoreLink().Delay(600 * time.Millisecond)
		defer w.StoreLink().Delay(e2e.LinkDelay)
		got := w.miss()
		if got.Status != http.StatusTooManyRequests || !strings.Contains(got.Body, "its disk may be too slow") {
			w.t.Errorf("%d %s", got.Status, got.Body)
		}
	})
}

func TestForbiddenKeyIsNotAboutListLengths(t *testing.T) {
	const yaml = `providers: {api: {preset: coingecko-demo, upstream: UPSTREAM, cache_ttl: 1m}}`
	watchLayout(t, "standalone", yaml, func(w *watched) {
		w.upstream.Store(http.StatusForbidden)
		for _, coin := range []string{"a", "b", "c", "d"} {
			w.Client.Get(w.URL(0) + "/api/api/v3/simple/price?vs_currencies=usd&ids=" + coin)
		}
		w.after(3*time.Second, "key_rejected")
	})
}

func TestBrowserLearnsThatTheControllerIsUnavailable(t *testing.T) {
	watchLayout(t, "run", fmt.Sprintf(ownPlan, largeMonth), func(w *watched) {
		w.CrashController()
		time.Sleep(5 * time.Second) // virtual
		for path, want := range map[string]string{"/status": "<h1>The controller is unavailable", "/status?format=json": `"generated_at"`} {
			got, err := w.Client.Try("GET", w.URL(0)+path, "", "Accept", "text/html,*/*")
			if err != nil || !strings.Contains(got.Body, want) {
				w.t.Errorf("%s: %v, %.200s", path, err, got.Body)
			}
		}
	})
}

func TestLostTotalsArePostedAndListedUntilCorrected(t *testing.T) {
	watchLayout(t, "run", fmt.Sprintf(ownPlan, largeMonth)+"notify: [{url_file: WEBHOOK}]", func(w *watched) {
		w.misses(3, http.StatusOK)
		rig.Must(w.t, w.StopController(w.t.Context()))
		rig.Must(w.t, os.RemoveAll(filepath.Join(w.Dir, "controller", "nats")))
		rig.Must(w.t, os.Truncate(filepath.Join(w.Dir, "controller", "config.json"), 0))
		rig.Must(w.t, w.StartController())
		w.after(time.Minute, "totals_restored")
		if posted := w.posted.Load(); posted != 1 {
			w.t.Errorf("%d messages", posted)
		}
		w.setUsed("month", 3)
		w.after(20 * time.Second)
	})
}
