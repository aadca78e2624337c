package browser

import (
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"apiproxy.internal/dataplane/node"
	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/shared/testkit"
)

// callingPage calls the proxy in all ways that a page has, and shows what it could read.
const callingPage = `<!doctype html><script type="module">
const url = location.hash.slice(1), seen = [];
await fetch(url, {mode: "no-cors"}).catch(() => {});
await new Promise((done) => Object.assign(new Image(), {onload: done, onerror: done, src: url}));
for (const options of [{}, {headers: {"x-cg-demo-api-key": "any"}}, {method: "POST", body: "{}", credentials: "include"}]) {
  try {
    const response = await fetch(url, options), body = await response.json();
    seen.push([response.status, body.usd ?? body.error_type, response.headers.has("Retry-After")].join(" "));
  } catch {
    seen.push("blocked");
  }
}
window.seen = seen.join(", ");
</script>`

func TestOnlyListedPagesSpendQuota(t *testing.T) {
	t.Parallel()
	b := browser(t)
	serve := func(body string, count *atomic.Int32) string {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			count.Add(1)
			w.Header().Set("Access-Control-Allow-Origin", "*")
			io.WriteString(w, body)
		}))
		t.Cleanup(s.Close)
		return s.URL
	}
	var paid, visits atomic.Int32
	listed := serve(callingPage, &visits)
	other := strings.Replace(listed, "127.0.0.1", "localhost", 1)
	doc := e2e.Document(t, `
proxy: {cors: {origins: ["`+listed+`"]}}
rate_limit: {per_provider: {api: {rate: 0.001, burst: 2}}}
providers: {api: {preset: coingecko-demo, auth: {type: none}, upstream: "`+serve(`{"usd":7}`, &paid)+`"}}`)
	n := e2e.StartNode(t, doc, slog.LevelError, func(*node.Options) {})
	for _, row := range []struct {
		page, seen string
		paid       int32
	}{
		{other, "blocked, blocked, blocked", 0},
		{listed, "200 7 false, 200 7 false, 429 rate_limit true", 2},
	} {
		p, err := b.Open(row.page+"/#http://"+n.Addr().String()+"/api/price", Screen{})
		testkit.Must(t, err)
		testkit.Must(t, p.Wait(row.seen, `window.seen === "`+row.seen+`"`))
		p.Close()
		if paid.Load() != row.paid {
			t.Errorf("%s: the provider got %d requests, want %d", row.page, paid.Load(), row.paid)
		}
	}
}
