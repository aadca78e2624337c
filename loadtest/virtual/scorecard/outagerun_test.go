//go:build scorecard

package scorecard

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/scripted"
)

// numberField tells the upstream which request it has received.
const numberField = "X-Correlation-Id"

// The breaker is that of the shipped file. No rate limit and no quota interferes.
const outageConfig = `proxy: {cache_ttl: 1m}
rate_limit: {global: {rate: 100000, burst: 100000}, per_ip: {rate: 100000, burst: 100000}}
circuit_breaker: {failure_threshold: 5, success_threshold: 2, timeout: 30s, half_open_requests: 3}
providers:
`

const spareAccounts = `    order: [default]
    accounts:
      default: {keys: [{value_env: ALCHEMY_API_KEY}]}
      spare: {plan: alchemy-payg, upstream: %q, keys: [{value_env: ALCHEMY_API_KEY}]}
`

// outageRun is the upstream and the callers of one cell.
type outageRun struct {
	*cell
	t      *testing.T
	start  time.Time // of the failure
	client *e2e.Client
	urls   []string

	mu       sync.Mutex
	attempts map[int]int // by read
	figures  figures
}

// playCells runs cells of one setup at once. Each has its own provider and connections.
func playCells(t *testing.T, cells []*cell) table {
	start := time.Now().Add(lead + 12*time.Second)
	var config strings.Builder
	config.WriteString(outageConfig)
	var all sync.WaitGroup
	var runs []*outageRun
	for i, c := range cells {
		// The offset keeps the cells' events apart, so that each cell draws its own jitter.
		offset := time.Duration(checksum(c.name)) % e2e.LinkDelay
		r := &outageRun{cell: c, t: t, start: start.Add(offset), attempts: map[int]int{}, figures: c.direct()}
		runs = append(runs, r)
		host := e2e.NewHost(t, fmt.Sprint("p", i))
		fmt.Fprintf(&config, "  p%d:\n    upstream: http://%s:80\n%s", i, host.IP(), r.settings())
		all.Go(func() { r.provide(host) })
	}
	var nodes *e2e.Cluster
	if cells[0].setup.clustered {
		nodes = e2e.Start(t, 3, config.String(), e2e.Controlled)
	} else {
		nodes = e2e.Start(t, 1, config.String())
	}
	for i, r := range runs {
		r.client = e2e.NewClient(t)
		r.urls = nodes.URLs(fmt.Sprint("/p", i))
		all.Go(r.sendAll)
	}
	all.Wait()
	measured := table{}
	for _, r := range runs {
		r.mu.Lock()
		measured[r.name] = maps.Clone(r.figures)
		r.mu.Unlock()
	}
	return measured
}

func (r *outageRun) settings() string {
	preset := "zerion"
	if r.setup.calls > 0 {
		preset = "alchemy-payg"
	}
	text := fmt.Sprintf("    preset: %s\n    max_wait: %s\n", preset, r.maxWait)
	if !r.shape.cached {
		text += "    cache_mode: \"off\"\n"
	}
	if r.setup.spare {
		text += fmt.Sprintf(spareAccounts, e2e.NewServer(r.t, scripted.Upstream(r.t, outageUpstream{outageRun: r, healthy: true}.respond)).URL)
	}
	return text
}

func (r *outageRun) sleepUntil(at time.Duration) {
	time.Sleep(time.Until(r.start.Add(at))) // virtual
}

func (r *outageRun) sendAll() {
	var callers sync.WaitGroup
	r.sleepUntil(r.requests[0].at)
	for n, q := range r.requests {
		if r.shape.name == job {
			r.call(n)
			continue
		}
		// The nanoseconds avoid ties with the timers of earlier requests, which fire in random order.
		r.sleepUntil(q.at + time.Duration(n))
		callers.Go(func() { r.call(n) })
	}
	callers.Wait()
}

func (r *outageRun) call(n int) {
	began := time.Now()
	lost := r.setup.readsPerRequest()
	for try := 0; try <= r.setup.retries && lost > 0; try++ {
		time.Sleep(retryPause(try)) // virtual
		status, body := r.send(n)
		lost = r.setup.readsPerRequest() - strings.Count(body, `"result":`)
		if *trace {
			q := r.requests[n]
			fmt.Printf("%s at %v: wallet %d, route %d: %d after %v %.200q\n", r.name, began.Sub(r.start), q.wallet, q.route, status, time.Since(began), body)
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.figures["lost"] += float64(lost)
	r.figures["waited"] += time.Since(began).Seconds()
}

// send returns status 0 if no whole response has come.
func (r *outageRun) send(n int) (status int, body string) {
	ctx, cancel := context.WithTimeout(context.Background(), cmp.Or(r.setup.timeout, e2e.Patience))
	defer cancel()
	request, err := r.newRequest(ctx, n)
	if err != nil {
		r.t.Error(err)
		return 0, ""
	}
	request.Header.Set(numberField, strconv.Itoa(n))
	response, err := r.client.Transport.RoundTrip(request)
	if err != nil {
		return 0, ""
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		return 0, ""
	}
	return response.StatusCode, string(text)
}

func (r *outageRun) newRequest(ctx context.Context, n int) (*http.Request, error) {
	q := r.requests[n]
	// The turn shifts after each round, or each of three routes would stay at one of three nodes.
	url := r.urls[(n+n/len(r.urls))%len(r.urls)]
	if r.setup.calls == 0 {
		return http.NewRequestWithContext(ctx, "GET", fmt.Sprintf("%s/v1/wallets/0x%040x/page-%c", url, q.wallet, 'a'+q.route), nil)
	}
	var calls []string
	for i := range r.setup.calls {
		// The address is the number of the read.
		calls = append(calls, rpcRequest(i, "eth_getBalance", balance(n*r.setup.calls+i)))
	}
	return http.NewRequestWithContext(ctx, "POST", url, strings.NewReader(rpcBody(calls, len(calls) > 1)))
}
