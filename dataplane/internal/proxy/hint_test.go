package proxy

import (
	"strings"
	"testing"
)

func TestKeyAtTheWrongHostNamesTheSetting(t *testing.T) {
	for _, preset := range []string{"coingecko", "coingecko-demo", "coingecko-pro"} {
		b := newCachedBench(t, withPreset(t, preset))
		for _, body := range []string{`{"status":{"error_code":10010}}`, `{"error_code":10011}`, `{"error":{"status":{"error_code":10011}}}`} {
			b.answer(says(400, "", body))
			resp, got := b.get("/api/" + strings.Repeat("x", len(body)))
			if resp.StatusCode != 400 || got != body || !strings.Contains(resp.Header.Get("X-Proxy-Hint"), "COINGECKO_PLAN") {
				t.Errorf("%s: %d %v %s", preset, resp.StatusCode, resp.Header, got)
			}
			if !strings.HasSuffix(resp.Header.Get("X-Proxy-Hint"), "coingecko-basic, coingecko-analyst, coingecko-lite or coingecko-pro-5m") {
				t.Errorf("%s: the hint does not list the plans: %v", preset, resp.Header)
			}
		}
		b.answer(okReply)
		if resp, _ := b.get("/api/ping"); resp.StatusCode != 200 || resp.Header.Get("X-Proxy-Hint") != "" {
			t.Errorf("%s afterwards: %d %v", preset, resp.StatusCode, resp.Header)
		}
	}
}
