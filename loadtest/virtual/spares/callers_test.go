package spares

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"apiproxy.internal/loadtest/e2e"
)

const (
	ms      = time.Millisecond
	sec     = time.Second
	patient = 5 * time.Minute
	forever = time.Hour
)

// A caller gives up after its timeout, and then has status 0. It retries as viem does.
type caller struct {
	*bench
	client  *e2e.Client
	timeout time.Duration
	retries int
	noCache bool
}

func (b *bench) waiting(timeout time.Duration) caller {
	return caller{bench: b, client: b.Client, timeout: timeout}
}

func (c caller) retrying() caller { c.retries = 3; return c }

func (c caller) withNoCache() caller { c.noCache = true; return c }

func (c caller) from(client *e2e.Client) caller { c.client = client; return c }

// newMachine returns a client with an address of its own.
func (b *bench) newMachine(name string) *e2e.Client {
	client := e2e.NewClient(b.t)
	client.Host = e2e.NewHost(b.t, name)
	client.Transport.DialContext = client.Host.DialContext
	return client
}

func (c caller) request(method, path, body string) (r response) {
	began := time.Now()
	r.Answer = c.attempt(method, path, body)
	for retry := 0; retry < c.retries && !r.isServed(); retry++ {
		pause(150 * ms << retry)
		r.Answer = c.attempt(method, path, body)
	}
	r.took = time.Since(began)
	return r
}

func (c caller) attempt(method, path, body string) e2e.Answer {
	ctx, cancel := context.WithTimeout(context.Background(), c.timeout)
	defer cancel()
	url := c.URL(int(c.turn.Add(1)-1)%c.nodes) + "/api" + path
	request, _ := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
	if c.noCache {
		request.Header.Set("Cache-Control", "no-cache")
	}
	r, err := c.client.Transport.RoundTrip(request)
	if err != nil {
		return e2e.Answer{}
	}
	defer r.Body.Close()
	text, _ := io.ReadAll(r.Body)
	return e2e.Answer{Status: r.StatusCode, Header: r.Header, Body: string(text)}
}

func (c caller) get(path string) response { return c.request("GET", path, "") }

func (c caller) call(body string) response { return c.request("POST", "", body) }

func (c caller) portfolio(i int) response { return c.get(walletPath(i, "portfolio")) }

func (c caller) positions(i int) response { return c.get(walletPath(i, "positions/")) }

func (c caller) balance(i int) response { return c.call(about(getBalance, i)) }

func (c caller) logs(i int) response { return c.call(logsUpTo(900, 5, i)) }

func (c caller) transaction(i int) response { return c.call(about(sendRaw, i)) }

func walletPath(i int, page string) string { return fmt.Sprintf("/v1/wallets/0x%040x/%s", i+1, page) }

// startAlone gives the provider no spare. The lines are further sections of the configuration.
func (b *bench) startAlone(settings string, lines ...string) {
	b.launch(fmt.Sprintf("providers: {api: {%s, upstream: %q}}\n%s", settings, b.first.url, strings.Join(lines, "\n")))
}

// takes sets the time of all responses. The returned function changes it later.
func (u *upstream) takes(d time.Duration) (change func(time.Duration)) {
	var current atomic.Int64
	change = func(d time.Duration) { current.Store(int64(d - latency)) }
	change(d)
	u.holds = func(call) time.Duration { return time.Duration(current.Load()) }
	return change
}

// withWorkers is a job that sends n requests, so many at a time.
func withWorkers(workers, n int, request func(i int) response) []response {
	responses := make([]response, n)
	var next atomic.Int64
	e2e.Together(workers, func(int) {
		for i := int(next.Add(1) - 1); i < n; i = int(next.Add(1) - 1) {
			responses[i] = request(i)
		}
	})
	return responses
}

func together(programs ...func()) { e2e.Together(len(programs), func(i int) { programs[i]() }) }

func pause(d time.Duration) {
	time.Sleep(d) // virtual
}

func (b *bench) wantAtLeast(want int, responses []response) {
	b.t.Helper()
	failed := unserved(responses)
	b.t.Logf("%d of %d served", len(responses)-len(failed), len(responses))
	if len(responses)-len(failed) < want {
		b.t.Errorf("want at least %d; the last failure is %v", want, failed[len(failed)-1])
	}
}

func (b *bench) wantFresh(responses ...response) {
	b.t.Helper()
	b.wantServed(responses...)
	for i, r := range responses {
		if r.Header.Get("X-Degraded") != "" {
			b.t.Errorf("request %d got a stale copy after %v", i, r.took)
			return
		}
	}
}

func (b *bench) wantRemedy(text string) {
	b.t.Helper()
	problems := b.Nodes[0].Status().Problems
	for _, p := range problems {
		if strings.Contains(p.Remedy, text) {
			return
		}
	}
	b.t.Errorf("no remedy says %q: %+v", text, problems)
}
