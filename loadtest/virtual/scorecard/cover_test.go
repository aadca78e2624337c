//go:build scorecard

package scorecard

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/fakeprovider"
	"apiproxy.internal/loadtest/internal/rig"
)

var coverColumns = []column{
	{"lost", 1, 0},       // requests during the outage without a result
	{"old_after", 1, 0},  // requests after it without a current result
	{"paid", 1.25, 2},    // requests at the first upstream during the outage
	{"at_spare", 1.1, 2}, // the same at the spare
	{"waited", 1.25, 5},  // seconds, summed over the outage's requests
	{name: "requests"},
}

// A cover is an outage that a spare or a stale copy should hide. Each is a row on one node and on three.
type cover struct {
	name, preset, settings string
	fault                  fakeprovider.Fault
	request                func(i int) (path, body string)
	requests               int
	interval               time.Duration
	// hasSpare or hasCopy is the backup. The copies have just expired when the outage begins.
	hasSpare, hasCopy bool
	most              figures // required, whatever is recorded
}

func failing(o fakeprovider.Outage) fakeprovider.Fault {
	return fakeprovider.Fault{ErrorRate: 1, Outage: o}
}

func balanceCall(i int) (path, body string) { return "", rpcRequest(1, "eth_getBalance", balance(i+1)) }

func walletRead(i int) (path, body string) {
	return fmt.Sprintf("/v1/wallets/0x%040x/portfolio", i), ""
}

func oneWallet(int) (path, body string) { return walletRead(0) }

func priceRead(int) (path, body string) {
	return "/api/v3/simple/price?ids=bitcoin&vs_currencies=usd", ""
}

func coinRead(i int) (path, body string) { return fmt.Sprint("/api/v3/ping?n=", i), "" }

var noneLost = figures{"lost": 0, "old_after": 0}

var covers = []cover{
	{"internal-error/spare", "alchemy-payg", "", failing(fakeprovider.InternalError), balanceCall, 30, time.Second, true, false, noneLost},
	{"block-page/spare", "alchemy-payg", "", failing(fakeprovider.BlockPage), balanceCall, 20, time.Second, true, false, noneLost},
	{"block-page/copy", "coingecko-pro", "", failing(fakeprovider.BlockPage), priceRead, 20, time.Second, false, true, noneLost},
	{"503-page/spare", "zerion-builder", "", failing(fakeprovider.UnavailablePage), walletRead, 8, time.Second, true, false, noneLost},
	{"503-page/copy", "zerion-builder", "", failing(fakeprovider.UnavailablePage), walletRead, 8, time.Second, false, true, noneLost},
	{"503-json/copy", "zerion-builder", "", fakeprovider.Fault{ErrorRate: 1, Status: 503, RetryAfter: "30"}, walletRead, 8, time.Second, false, true, noneLost},
	{"200-page/spare", "zerion-builder", "", failing(fakeprovider.MaintenancePage), walletRead, 8, time.Second, true, false, noneLost},
	{"200-page/copy", "coingecko-pro", "", failing(fakeprovider.MaintenancePage), priceRead, 20, time.Second, false, true, noneLost},
	{"200-page/alone", "coingecko-pro", "", failing(fakeprovider.MaintenancePage), priceRead, 3, time.Second, false, false, figures{"old_after": 0}},
	{"500/spare", "coingecko-pro", "", fakeprovider.Fault{ErrorRate: 1, Status: 500}, coinRead, 10, time.Second, true, false, noneLost},
	{"hang/copy", "coingecko-pro", "cache_ttl: 10m, cache_lifetimes: [{match: [\"/*\"], ttl: 1m}]", fakeprovider.Fault{HangRate: 1}, priceRead, 28, 15 * time.Second, false, true, figures{"lost": 8, "old_after": 0}},
	{"preparing/alone", "zerion-builder", "", fakeprovider.Fault{ErrorRate: 1, Status: 202, Latency: "300ms"}, oneWallet, 25, 0, false, false, figures{"paid": 3}},
	{"an-hour/copy", "coingecko-pro", "stale_if_error: 1h", fakeprovider.Fault{ErrorRate: 1, Status: 502}, priceRead, 12, 5 * time.Minute, false, true, noneLost},
}

func coverSuite() suite {
	s := suite{name: "covers", columns: coverColumns, groupColumns: coverColumns, summarize: func(_, _ table) {}}
	each := func(do func(name string, c cover, nodes int)) {
		for _, c := range covers {
			for _, nodes := range []int{1, 3} {
				do(fmt.Sprint(c.name, "/", nodes), c, nodes)
			}
		}
	}
	each(func(name string, c cover, nodes int) {
		s.rows = append(s.rows, row{name: name, group: c.name + "/", varies: nodes > 1})
	})
	s.measure = func(t *testing.T, rows []string) table {
		measured := table{}
		each(func(name string, c cover, nodes int) {
			if slices.Contains(rows, name) {
				e2e.RunVirtual(t, name, func(t *testing.T) { measured[name] = c.play(t, nodes) })
			}
		})
		return measured
	}
	s.faults = func(measured table) (faults []string) {
		each(func(name string, c cover, _ int) {
			for column, most := range c.most {
				if got := measured[name][column]; got > most {
					faults = append(faults, fmt.Sprintf("%s: %s is %v; at most %v is required", name, column, got, most))
				}
			}
		})
		return faults
	}
	return s
}

// start returns the first upstream, the spare and the provider's address at each node.
func (c cover) start(t *testing.T, nodes int) (first, spare *fakeprovider.Server, urls []string) {
	vendor, _, _ := strings.Cut(c.preset, "-")
	newUpstream := func() (*fakeprovider.Server, string) {
		s := fakeprovider.New(fakeprovider.Options{Blocks: c.hasSpare})
		url := e2e.NewServer(t, s.Handler()).URL + "/" + vendor
		t.Cleanup(s.Close)
		return s, url
	}
	first, firstURL := newUpstream()
	spare, spareURL := newUpstream()
	settings := []string{"preset: " + c.preset, fmt.Sprintf("upstream: %q", firstURL), c.settings}
	if c.hasSpare {
		keys := fmt.Sprintf("keys: [{value_env: %s_API_KEY}]", strings.ToUpper(vendor))
		settings[2] = fmt.Sprintf("order: [default], accounts: {default: {%s}, spare: {upstream: %q, %[1]s}}", keys, spareURL)
	}
	config := fmt.Sprintf("proxy: {cache_size: 1MiB}\nproviders: {api: {%s}}", strings.Join(settings, ", "))
	if nodes == 1 {
		return first, spare, e2e.Start(t, 1, config).URLs("/api")
	}
	return first, spare, e2e.Start(t, nodes, config, e2e.Controlled).URLs("/api")
}

func (c cover) play(t *testing.T, nodes int) figures {
	first, spare, urls := c.start(t, nodes)
	client := e2e.NewClient(t)
	read := func(i, node int) (isResult, isStale bool) { return c.read(client, urls[node%nodes], i) }
	for i := range min(c.requests, 8) * nodes {
		if c.hasCopy {
			read(i/nodes, i)
		}
	}
	sleep(61)
	first.Reset()
	spare.Reset()
	rig.Must(t, first.SetFault(c.fault))
	f := figures{"requests": float64(c.requests)}
	var mu sync.Mutex
	e2e.Together(c.requests, func(i int) {
		time.Sleep(time.Duration(i) * c.interval) // virtual
		began := time.Now()
		isResult, _ := read(i, i)
		mu.Lock()
		defer mu.Unlock()
		f["waited"] += time.Since(began).Seconds()
		if !isResult {
			f["lost"]++
		}
	})
	vendor, _, _ := strings.Cut(c.preset, "-")
	provider, err := fakeprovider.ParseProvider(vendor)
	rig.Must(t, err)
	f["paid"], f["at_spare"] = float64(len(first.Arrivals(provider))), float64(len(spare.Arrivals(provider)))
	first.ClearFaults()
	time.Sleep(max(c.interval, 31*time.Second)) // virtual; a breaker or Retry-After may last 30 s
	for node := range nodes {
		if isResult, isStale := read(0, node); !isResult || isStale {
			f["old_after"]++
		}
	}
	return f
}

// read is a request of a caller that gives up after 10 s.
func (c cover) read(client *e2e.Client, url string, i int) (isResult, isStale bool) {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	path, body := c.request(i)
	method := http.MethodGet
	if body != "" {
		method = http.MethodPost
	}
	request, _ := http.NewRequestWithContext(ctx, method, url+path, strings.NewReader(body))
	r, err := client.Transport.RoundTrip(request)
	if err != nil {
		return false, false
	}
	defer r.Body.Close()
	text, _ := io.ReadAll(r.Body)
	if *trace {
		fmt.Printf("%s %d: %d %s %.200q\n", c.name, i, r.StatusCode, r.Header.Get("Cache-Status"), text)
	}
	return r.StatusCode == http.StatusOK && json.Valid(text) && !strings.Contains(string(text), `"error"`), r.Header.Get("X-Degraded") == "cache"
}
