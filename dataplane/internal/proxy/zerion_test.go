package proxy

import (
	"strings"
	"testing"
)

func TestZerions500IsRetried(t *testing.T) {
	for preset, want := range map[string]int{"zerion": 200, "zerion-developer": 200, "coingecko": 500} {
		b := newCachedBench(t, withPreset(t, preset))
		b.script.Store(new(func(string) string {
			if b.asked.Load() == 1 {
				return says(500, "", `{"errors":[{"title":"Internal Server Error"}]}`)
			}
			return says(200, "", `{"data":[]}`)
		}))
		if response, body := b.get("/api/v1/chains/"); response.StatusCode != want {
			t.Errorf("%s: %d %s, want %d", preset, response.StatusCode, body, want)
		}
	}
}

func TestStatedLimitsAreShownOnRequest(t *testing.T) {
	b := newCachedBench(t, withPreset(t, "zerion"))
	b.answer(says(200, "RateLimit-Org-Day-Limit: 300\r\nRateLimit-Org-Day-Remaining: 7", "{}"))
	for _, row := range [][3]string{{"/a", "X-Proxy-Show-Limits: 1", "300"}, {"/a", "Accept: */*", ""}, {"/b", "Accept: */*", ""}} {
		response, _ := b.do(request("GET /api"+row[0], row[1]))
		if h := response.Header; h.Get("RateLimit-Org-Day-Limit") != row[2] || h.Get("RateLimit-Org-Day-Remaining") != "" || strings.Contains(*b.last.Load(), "Show-Limits") {
			t.Errorf("%s: %v after %s", row, h, *b.last.Load())
		}
	}
}
