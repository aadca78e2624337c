package cluster

import (
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/clustertest"
	"apiproxy.internal/loadtest/internal/rig"
)

const (
	ownShare = "this node's own share of "
	usedUp   = " is used up"
)

// wantShareRefusal requires a refusal that blames the node's share and the controller. The name of
// the limit stands between before and after. It returns the detail and Retry-After.
func wantShareRefusal(t *testing.T, answer e2e.Answer, before, after string) (string, time.Duration) {
	t.Helper()
	if answer.Status != http.StatusTooManyRequests {
		t.Fatalf("got %d %s, want a refusal", answer.Status, answer.Body)
	}
	var problem struct {
		Detail    string `json:"detail"`
		ErrorType string `json:"error_type"`
	}
	clustertest.Decode(t, answer.Body, &problem)
	namesCause := strings.HasPrefix(problem.Detail, "no_lease: "+before) && strings.Contains(problem.Detail, after+" while the controller is unavailable")
	seconds, err := strconv.Atoi(answer.Header.Get("Retry-After"))
	if !namesCause || problem.ErrorType != "rate_limit" || err != nil {
		t.Fatalf("got %s with %v, want %q and %q", answer.Body, answer.Header, before, after)
	}
	return problem.Detail, time.Duration(seconds) * time.Second
}

// untilRefused returns the first refusal of the first node.
func (b *bench) untilRefused() e2e.Answer {
	b.T.Helper()
	for range 200 {
		if answer := b.uncached(0); answer.Status != http.StatusOK {
			return answer
		}
	}
	b.T.Fatal("the node refuses nothing")
	return e2e.Answer{}
}

// startOutage returns three nodes whose controller has been down for so long.
func startOutage(t *testing.T, yaml string, length time.Duration) *bench {
	t.Helper()
	b := start(t, 3, yaml)
	time.Sleep(settleTime) // virtual
	b.MustStopController()
	time.Sleep(length) // virtual
	return b
}

// The wait is true if the node refuses shortly before it ends, and serves at its end.
func TestUsedUpShareStatesTheTrueWait(t *testing.T) {
	const budget = "\ncallers: {job: {addresses: [127.0.0.0/8], budgets: {zerion: {minute: {limit: 100, per: minute}}}}}"
	for name, yaml := range map[string]string{
		"a minute":                zerionWindow("{limit: 100, per: minute}"),
		"a minute, with max_wait": strings.Replace(zerionWindow("{limit: 100, per: minute}"), "plan: small", "plan: small, max_wait: 5s", 1),
		"a rolling window":        zerionWindow("{limit: 9, per: 30s, shape: rolling}"),
		"a plan's bucket":         zerionWindow("{limit: 9, per: 60s, shape: bucket}"),
		"a provider's rate limit": zerionWith("zerion", "per_provider: {zerion: {rate: 6/m, burst: 60}}"),
		"a thin global limit":     zerionWith("zerion", "global: {rate: 6/m, burst: 6}"),
		"a budget":                zerionWindow("{limit: 1M, per: minute}") + budget,
	} {
		for _, outage := range []time.Duration{3 * time.Second, 70 * time.Second} {
			e2e.RunVirtual(t, fmt.Sprint(name, " after ", outage), func(t *testing.T) {
				b := startOutage(t, yaml, outage)
				detail, wait := wantShareRefusal(t, b.untilRefused(), ownShare, usedUp)
				if wait <= 5*time.Second || !strings.HasSuffix(detail, fmt.Sprintf("; wait %d s", wait/time.Second)) {
					t.Fatalf("%q with Retry-After %s", detail, wait)
				}
				const early = 2 * time.Second
				time.Sleep(wait - early) // virtual
				answer, err := b.Try(http.MethodPost, b.URL(0)+"/zerion/test", "", "X-Proxy-Max-Wait", "0")
				rig.Must(t, err)
				wantShareRefusal(t, answer, ownShare, usedUp)
				time.Sleep(early) // virtual
				answer = b.uncached(0)
				if answer.Status != http.StatusOK {
					t.Errorf("after %s: %d %s", wait, answer.Status, answer.Body)
				}
			})
		}
	}
}

// A job of 15 prices reaches one of ten nodes, which has 9 of the minute's 100 requests.
func TestJobAtOneOfTenNodesWithoutAController(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		b := start(t, 10, "cluster: {lost_after: 20s}\nproviders: {coingecko: {preset: coingecko-demo}}")
		time.Sleep(settleTime) // virtual
		b.MustStopController()
		time.Sleep(time.Until(time.Now().Truncate(time.Minute).Add(70 * time.Second))) // virtual
		statuses, answers := b.Burst(15, http.MethodPost, b.URL(0)+"/coingecko/test")
		if statuses[http.StatusOK] != 9 {
			t.Errorf("statuses %v, want 9 served", statuses)
		}
		for _, answer := range answers {
			if answer.Status == http.StatusOK {
				continue
			}
			_, wait := wantShareRefusal(t, answer, ownShare, "coingecko/default/minute"+usedUp)
			if (wait - 50*time.Second).Abs() > time.Second {
				t.Errorf("Retry-After is %s, 10 s after the minute began", wait)
			}
		}
	})
}

// Where only the controller can help, a refusal promises no time, and sends nobody away for long.
func TestRefusalThatOnlyTheControllerEnds(t *testing.T) {
	expensive := func(window string) string {
		return strings.Replace(zerionWindow(window), "{windows:", "{costs: [{path: /test, cost: 50}, {path: /a, cost: 1}, {path: /b, cost: 1}], windows:", 1)
	}
	const tooSmall = " is too small for the request"
	for name, row := range map[string]struct {
		yaml, before, after string
		wait                time.Duration
	}{
		"the share of a month is used up":  {zerionWindow("{limit: 120, per: month}"), ownShare, usedUp, 15 * time.Second},
		"above the share of a minute":      {expensive("{limit: 100, per: minute}"), ownShare, tooSmall, time.Second},
		"above the share of a bucket":      {expensive("{limit: 100, per: 10s, shape: bucket}"), ownShare, tooSmall, time.Second},
		"above the share of a rolling one": {expensive("{limit: 100, per: 10s, shape: rolling}"), ownShare, tooSmall, time.Second},
		"on_disconnect: closed":            {zerionWith("zerion", "global: {rate: 100, burst: 200, on_disconnect: closed}"), "this node has no share of ", "global", time.Second},
	} {
		e2e.RunVirtual(t, name, func(t *testing.T) {
			b := startOutage(t, row.yaml, settleTime)
			detail, wait := wantShareRefusal(t, b.untilRefused(), row.before, row.after)
			if wait != row.wait || !strings.HasSuffix(detail, "wait until the controller is back") {
				t.Errorf("%q with Retry-After %s, want %s", detail, wait, row.wait)
			}
			rig.Must(t, b.StartController())
			b.Eventually("the node serves again", func() bool { return b.uncached(0).Status == http.StatusOK })
		})
	}
}

// Without a controller, each of six nodes has room for 15 requests of this limit. max_wait lets the
// rest of a burst wait for the node's share of the rate.
func TestBurstWhileTheControllerRestarts(t *testing.T) {
	const limits, requests = "per_provider: {zerion: {rate: 300, burst: 500}}", 30
	for preset, wantRefusals := range map[string]bool{"zerion": true, "zerion, max_wait: 1s": false} {
		e2e.RunVirtual(t, preset, func(t *testing.T) {
			b := start(t, 6, zerionWith(preset, limits))
			burst := func(node int) (refusals []e2e.Answer) {
				_, answers := b.Burst(requests, http.MethodPost, b.URL(node)+"/zerion/test")
				for _, answer := range answers {
					if answer.Status != http.StatusOK {
						refusals = append(refusals, answer)
					}
				}
				return refusals
			}
			time.Sleep(settleTime) // virtual
			if refusals := burst(0); len(refusals) > 0 {
				t.Fatalf("with a controller: %+v", refusals)
			}
			time.Sleep(settleTime) // virtual
			b.MustStopController()

			// The second burst finds the node's tokens spent, before the controller's silence is noticed.
			refusals := append(burst(1), burst(1)...)
			for sent := 2 * requests; wantRefusals && len(refusals) == 0 && sent < 500; sent += requests {
				refusals = burst(1) // Seldom the node holds more of the limit's tokens.
			}
			time.Sleep(settleTime) // virtual
			late := burst(0)
			if (len(refusals) > 0) != wantRefusals || (len(late) > 0) != wantRefusals {
				t.Errorf("%d refusals at first and %d later, want some: %v", len(refusals), len(late), wantRefusals)
			}
			for _, answer := range append(refusals, late...) {
				wantShareRefusal(t, answer, ownShare, "per_provider/zerion"+usedUp)
			}

			rig.Must(t, b.StartController())
			for i := range 18 {
				for _, answer := range burst(i % len(b.Nodes)) {
					if !wantRefusals || !strings.Contains(answer.Body, "no_lease: ") {
						t.Errorf("burst %d after the start: %s", i, answer.Body)
					}
				}
				time.Sleep(300 * time.Millisecond) // virtual
			}
		})
	}
}
