package proxy

import (
	"strconv"
	"testing"
	"time"

	"apiproxy.internal/shared/config"
)

// What a provider's status means to its breaker, to retries and to a stale copy is
// one and the same on every path. An answer about the request fails nobody else's.
func TestWhatAStatusMeans(t *testing.T) {
	for statuses, want := range map[[2]int]struct {
		failure bool
		asked   int64 // in all, with one retry allowed
	}{
		{500, 500}: {true, 1},
		{501, 501}: {false, 1},
		{502, 504}: {true, 2},
		{505, 506}: {false, 1},
		{507, 507}: {true, 1},
		{508, 508}: {false, 1},
		{509, 509}: {true, 1}, // not registered, as all that follow
		{510, 511}: {false, 1},
		{512, 512}: {true, 1},
		{519, 519}: {true, 1},
		{520, 530}: {true, 2}, // of a network in front of the provider
		{531, 531}: {true, 1},
		{598, 599}: {true, 1},
		{600, 600}: {true, 1}, // RFC 9110 §15: as a 5xx
		{999, 999}: {true, 1},
		{400, 404}: {false, 1},
		{408, 408}: {false, 1},
		{425, 425}: {false, 1},
		{429, 429}: {false, 1},
		{499, 499}: {false, 1},
		{302, 302}: {false, 1},
		{299, 299}: {false, 1},
	} {
		for status := statuses[0]; status <= statuses[1]; status++ {
			c := newCachedBench(t, func(doc *config.Document) {
				api := doc.Providers["api"]
				api.Retry = config.Retry{Times: 1, Delay: config.Duration(time.Millisecond)}
				doc.Providers["api"] = api
				doc.CircuitBreaker.FailureThreshold = 1000
			})
			c.answer(reply("200 OK", "copy", "Cache-Control: max-age=1, stale-if-error=600"))
			c.want("/api/x", 200, "copy", miss, 1)
			c.skip(2 * time.Second)
			c.answer(reply(strconv.Itoa(status)+" X", "<html>"))
			resp, body := c.get("/api/x")
			if got := c.asked.Load() - 1; got != want.asked {
				t.Errorf("%d: asked %d times, want %d", status, got, want.asked)
			}
			if failures := c.snap.Plans[0].Breaker.Stats(0).Failures; (failures > 0) != want.failure || want.failure && failures != 1 {
				t.Errorf("%d: %d failures", status, failures)
			}
			standsIn := want.failure || status == 429 // which is no failure, but leaves the caller without an answer, too
			if degraded := resp.Header.Get("X-Degraded") == "cache"; degraded != standsIn || standsIn && body != "copy" || !standsIn && resp.StatusCode != status {
				t.Errorf("%d: %d %s %v", status, resp.StatusCode, body, resp.Header)
			}
			c.want("/api/y", status, "<html>", "api-proxy; fwd=miss", c.asked.Load()+want.asked) // with no copy it passes as it is
		}
	}
}
