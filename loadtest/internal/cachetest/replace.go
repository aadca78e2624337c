package cachetest

import (
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/cluster"
	"apiproxy.internal/loadtest/internal/clustertest"
)

const versionedConfig = `
rate_limit: {}
proxy: {cache_ttl: 10m, shared_cache_wait: 1s}
providers:
  api:
    upstream: %q
    cache_key: {normalize: true}
    cache_items: [{path: /price, param: ids, max_ids: 10, max_url_length: 200}]
`

// versionedProvider returns the current version for each id.
type versionedProvider struct {
	version, requests atomic.Int64
}

func (p *versionedProvider) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	p.requests.Add(1)
	var members []string
	for id := range strings.SplitSeq(r.URL.Query().Get("ids"), ",") {
		members = append(members, fmt.Sprintf(`%q:{"v":%d}`, id, p.version.Load()))
	}
	body := "{" + strings.Join(members, ",") + "}"
	w.Header().Set("Content-Type", "application/json")
	w.Header()["Date"] = nil // Its rounding would decide which response is newer.
	if r.URL.Path == "/large" || r.URL.Path == "/chunked" {
		body += strings.Repeat(" ", 100<<10)
	}
	if r.URL.Path != "/chunked" {
		w.Header().Set("Content-Length", strconv.Itoa(len(body)))
	}
	fmt.Fprint(w, body)
}

func testNewerDataReachesAllNodes(t *testing.T, r *e2e.Redis) {
	p := new(versionedProvider)
	b := clustertest.Start(t, 2, fmt.Sprintf(versionedConfig, e2e.NewServer(t, p).URL), clustertest.EchoKeys(r, "a", "a"))
	b.SharesAt(0)
	b.SharesAt(1)
	wantCurrent := func(node int, target string, header ...string) {
		t.Helper()
		got, err := b.Try("GET", b.URL(node)+"/api"+target, "", header...)
		if want := fmt.Sprintf(`"a":{"v":%d}`, p.version.Load()); err != nil || !strings.Contains(got.Body, want) {
			t.Errorf("%s at node %d: %.40q, %v; want %s", target, node, got.Body, err, want)
		}
	}
	renew := func(node int, target string) {
		t.Helper()
		p.version.Add(1)
		wantCurrent(node, target, "Cache-Control", "no-cache")
	}
	for _, target := range []string{"/small?ids=a", "/large?ids=a", "/chunked?ids=a", "/price?ids=a"} {
		wantCurrent(0, target)
		wantCurrent(1, target)
		// Responses within a millisecond count as one.
		stored := time.Now()
		b.Eventually("the copies have aged", func() bool { return time.Since(stored) > 5*time.Millisecond })
		before := p.requests.Load()
		renew(0, target)
		wantCurrent(1, target)
		if sent := p.requests.Load() - before; sent != 1 {
			t.Errorf("%s: %d upstream requests, want 1", target, sent)
		}
	}

	// An item that waits for adoption obeys a purge.
	renew(0, "/price?ids=a,b")
	b.Purge(`{"prefix":"/api/price"}`, "?wait=30s")
	p.version.Add(1)
	wantCurrent(1, "/price?ids=a")
}

// WriteInvalidates checks that a write at one node removes the copy in another node's own cache, and no other.
func WriteInvalidates(t *testing.T, changes ...func(*cluster.Options)) {
	yaml, _ := clustertest.EchoProvider(t)
	b := clustertest.Start(t, 2, yaml, changes...)
	b.SharesAt(0)
	b.SharesAt(1)
	b.Get(b.URL(1) + "/echo/other")
	for i := range 50 {
		if got := b.Get(b.URL(1) + "/echo/x").Body; !strings.HasSuffix(got, fmt.Sprint(" ", i)) {
			t.Fatalf("after %d writes: %s", i, got)
		}
		b.Send("PUT", b.URL(0)+"/echo/x", "")
	}
	if got := b.Get(b.URL(1) + "/echo/other").Body; !strings.HasSuffix(got, " 0") {
		t.Errorf("another resource was invalidated: %s", got)
	}
}
