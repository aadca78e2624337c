package node

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"apiproxy.internal/dataplane/internal/sys/clock"
)

// laptop is a node whose clocks move only when the test says so. Its provider refuses /refuse for an hour.
type laptop struct {
	*bench
	clocks atomic.Pointer[struct{ wall, boot, mono time.Duration }]
	calls  atomic.Int64
}

func newLaptop(t *testing.T) *laptop {
	l := new(laptop)
	l.clocks.Store(new(struct{ wall, boot, mono time.Duration }))
	up := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		n := l.calls.Add(1)
		w.Header()["Date"] = nil // It would add real time to the age.
		switch r.URL.Path {
		case "/refuse":
			w.Header().Set("Retry-After", "3600")
			w.WriteHeader(http.StatusTooManyRequests)
		case "/day":
			w.Header().Set("Cache-Control", "max-age=86400")
		}
		_, _ = fmt.Fprintf(w, `{"jsonrpc":"2.0","id":1,"result":"0x%x"}`, n)
	}))
	t.Cleanup(up.Close)
	l.bench = start(t, func(o *Options) {
		doc := new(text)
		doc.set(strings.ReplaceAll(unlimited+`
plans:
  stated:
    windows: {second: {limit: 100, per: second}}
    signals: [{status: 429, means: spent, window: second, until: {header: retry-after}}]
  slow: {windows: {second: {limit: 2, per: second}}}
providers:
  price: {upstream: URL, cache_ttl: 60s}
  rpc: {upstream: URL, protocol: jsonrpc}
  stated: {upstream: URL, plan: stated, cache_mode: "off", max_wait: 0s, retry: {times: 0}}
  slow: {upstream: URL, plan: slow, cache_mode: "off", max_wait: 0s}
`, "URL", `"`+up.URL+`"`))
		o.Source = doc.source
		o.clocks = clock.Source{
			Read: func() (wall, mono int64) {
				c := l.clocks.Load()
				return int64(c.wall), int64(c.mono)
			},
			Boot: func() int64 { return int64(l.clocks.Load().boot) },
		}
	})
	return l
}

// pass lets a millisecond pass, and then moves the time of day and the boot clock further.
func (l *laptop) pass(wall, boot time.Duration) {
	c := *l.clocks.Load()
	c.wall, c.boot, c.mono = c.wall+wall+time.Millisecond, c.boot+boot+time.Millisecond, c.mono+time.Millisecond
	l.clocks.Store(&c)
}

func TestFirstRequestsAfterWaking(t *testing.T) {
	const night = 8 * time.Hour
	for name, c := range map[string]struct {
		steps            [][2]time.Duration // of the time of day and the boot clock
		age, logged      time.Duration
		retryAfter       string // empty = the key is used
		isBucketRefilled bool
	}{
		"boot clock":      {[][2]time.Duration{{night, night}}, night, night, "", true},
		"no boot clock":   {[][2]time.Duration{{night, 0}}, night, night, "", false},
		"nap":             {[][2]time.Duration{{20 * time.Minute, 0}}, 20 * time.Minute, 20 * time.Minute, "2400", false},
		"corrected jump":  {[][2]time.Duration{{night, 0}, {-night, 0}}, night, 0, "", false},
		"backwards":       {[][2]time.Duration{{-night, 0}}, 0, -night, "3600", false},
		"synchronization": {[][2]time.Duration{{time.Second / 2, 0}, {time.Second / 2, 0}}, 0, time.Second, "3600", false},
	} {
		t.Run(name, func(t *testing.T) {
			l := newLaptop(t)
			_, price := l.get("/price/now")
			height := l.height()
			for _, path := range []string{"/price/day", "/stated/refuse", "/slow/x", "/slow/x"} {
				l.get(path)
			}
			l.pass(0, 0)
			for i, step := range c.steps {
				if i > 0 {
					l.clock() // The node sees each step.
				}
				l.pass(step[0], step[1])
			}

			if resp, _ := l.get("/stated/x"); resp.Header.Get("Retry-After") != c.retryAfter {
				t.Errorf("the closed key: %d, Retry-After %q, want %q", resp.StatusCode, resp.Header.Get("Retry-After"), c.retryAfter)
			}
			if resp, _ := l.get("/stated/x"); (resp.StatusCode == http.StatusOK) != (c.retryAfter == "") {
				t.Errorf("the second request with the key: %d", resp.StatusCode)
			}
			_, again := l.get("/price/now")
			if isOld := again == price; isOld != (c.age == 0) {
				t.Errorf("the old price is served: %t", isOld)
			}
			if isOld := l.height() == height; isOld != (c.age == 0) {
				t.Errorf("the old block number is served: %t", isOld)
			}
			if _, third := l.get("/price/now"); third != again {
				t.Error("the new price is not cached")
			}
			if resp, _ := l.get("/price/day"); resp.Header.Get("Age") != fmt.Sprint(c.age.Seconds()) {
				t.Errorf("Age %q, want %v", resp.Header.Get("Age"), c.age)
			}
			if resp, _ := l.get("/slow/x"); (resp.StatusCode == http.StatusOK) != c.isBucketRefilled {
				t.Errorf("the empty bucket: %d", resp.StatusCode)
			}
			if err := l.Stop(context.Background()); err != nil {
				t.Fatal(err)
			}
			log := l.logFile("access.log")
			const field = `{"time":"`
			last, _, _ := strings.Cut(log[strings.LastIndex(log, field)+len(field):], `"`)
			if at, err := time.Parse(time.RFC3339Nano, last); err != nil || at.Sub(l.started).Round(time.Second) != c.logged {
				t.Errorf("the log says %s, want %v after %v", last, c.logged, l.started)
			}
		})
	}
}

func (l *laptop) height() string {
	l.t.Helper()
	call := strings.NewReader(`{"jsonrpc":"2.0","id":1,"method":"eth_blockNumber"}`)
	r, err := http.NewRequestWithContext(l.t.Context(), http.MethodPost, l.url("/rpc"), call)
	if err != nil {
		l.t.Fatal(err)
	}
	r.Header.Set("Content-Type", "application/json")
	resp, err := l.client.Do(r)
	if err != nil {
		l.t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }()
	body, _ := io.ReadAll(resp.Body)
	return string(body)
}
