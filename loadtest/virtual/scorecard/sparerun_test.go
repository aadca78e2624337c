//go:build scorecard

package scorecard

import (
	"encoding/json"
	"fmt"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/cluster"
	"apiproxy.internal/loadtest/internal/scripted"
)

// spareRun is a scene with one spare, or without any. It has its own provider and upstreams.
type spareRun struct {
	scene
	spare  spare
	start  time.Time
	chain  *chain
	client *e2e.Client
	urls   []string
	turn   atomic.Int64 // The nodes get the requests in turn.
	named  atomic.Int64 // the highest block that a result has named

	mu             sync.Mutex
	figures        figures
	sent, executed map[string]int           // by transaction
	longest        map[string]time.Duration // of one request, by its step and first method
}

// playScene returns the run without a spare, and then one for each spare.
func playScene(t *testing.T, s scene, chosen []spare) (runs []*spareRun) {
	var plans, providers strings.Builder
	start := time.Now().Add(lead)
	var options []func(*cluster.Options)
	if s.grid.nodes > 1 {
		start, options = start.Add(12*time.Second), append(options, e2e.Controlled)
	}
	for i, other := range append([]spare{{name: "alone"}}, chosen...) {
		// The offset keeps the events of the runs apart.
		r := &spareRun{scene: s, spare: other, start: start.Add(time.Duration(checksum(other.name)) % e2e.LinkDelay),
			figures: figures{}, sent: map[string]int{}, executed: map[string]int{}, longest: map[string]time.Duration{}}
		r.chain = &chain{genesis: r.start.Add(-time.Minute - 700*ms), blockTime: s.blockTime}
		runs = append(runs, r)
		first := e2e.NewServer(t, scripted.Upstream(t, (&spareUpstream{run: r, isFirst: true, failed: map[string]bool{}}).respond))
		kind, account := s.firstAccount()
		if s.hedges {
			kind += "hedge: {after: 200ms}, "
		}
		fmt.Fprintf(&providers, "  p%d: {upstream: %q, order: [default], %saccounts: {default: {%s}", i, first.URL, kind, account)
		if i > 0 {
			second := e2e.NewServer(t, scripted.Upstream(t, (&spareUpstream{run: r, spare: other, failed: map[string]bool{}}).respond))
			fmt.Fprintf(&providers, ", spare: {plan: plan%d, upstream: %q, auth: {type: none}}", i, second.URL)
		}
		providers.WriteString("}}\n")
		bucket := ""
		if other.perSecond > 0 {
			bucket = fmt.Sprintf(", second: {limit: %d, per: 1s, shape: bucket}", other.perSecond)
		}
		fmt.Fprintf(&plans, "  plan%d: {windows: {day: {limit: 100k, per: day}%s}}\n", i, bucket)
	}
	fmt.Fprintf(&plans, "  rest: {windows: {second: {limit: %d, per: 1s, shape: bucket}}}\n", restPerSecond)
	nodes := e2e.Start(t, s.grid.nodes, outageConfig+providers.String()+"plans:\n"+plans.String(), options...)
	e2e.Together(len(runs), func(i int) {
		runs[i].client, runs[i].urls = e2e.NewClient(t), nodes.URLs(fmt.Sprint("/p", i))
		runs[i].play()
	})
	return runs
}

// firstAccount returns the settings of the provider and of its first account.
func (s scene) firstAccount() (provider, account string) {
	switch {
	case s.grid.isREST && s.trouble.hasNoSignals:
		return "max_wait: 5s, ", "plan: rest, auth: {type: none}"
	case s.grid.isREST:
		return "preset: zerion-developer, ", "plan: rest, keys: [{value_env: ZERION_API_KEY}]"
	case s.trouble.hasNoSignals:
		return "protocol: jsonrpc, jsonrpc: {chain: evm}, ", "plan: plan0, auth: {type: none}"
	}
	return "preset: alchemy-free, ", "keys: [{value_env: ALCHEMY_API_KEY}]"
}

const readsAfterBurst = 4

func (r *spareRun) play() {
	time.Sleep(time.Until(r.start)) // virtual
	if !r.grid.isREST {
		r.exchange([]spareCall{headCall})
	}
	var callers sync.WaitGroup
	at := func(offset time.Duration, step func()) {
		callers.Go(func() {
			time.Sleep(time.Until(r.start.Add(offset))) // virtual
			step()
		})
	}
	for n := range r.traffic.steps {
		offset := time.Duration(n+1) * r.traffic.every
		if r.traffic.every == inBurst {
			offset = 2*stepEvery + time.Duration(n)*inBurst
		}
		at(offset, func() { r.traffic.step(r, n) })
	}
	for n := 0; n < readsAfterBurst && r.traffic.every == inBurst; n++ {
		read := stateCall("eth_getBalance", 1000+n)
		if r.grid.isREST {
			read = walletCall("portfolio", 1000+n)
		}
		at(time.Duration(n+5)*stepEvery, func() { r.send(read) })
	}
	callers.Wait()
	r.mu.Lock()
	defer r.mu.Unlock()
	for transaction, times := range r.executed {
		r.figures["written"]++
		r.figures["twice"] += float64(max(times-r.sent[transaction], 0))
	}
}

func isRetried(status int) bool {
	return status == 0 || status == http.StatusTooManyRequests || status >= 500
}

// send makes one request, or a batch of several calls, and counts how each call has ended.
func (r *spareRun) send(calls ...spareCall) {
	key := fmt.Sprint(time.Since(r.start).Round(ms), calls[0].method)
	if len(calls) == 1 && calls[0].params != "" { // It may follow another request of its step.
		key, _, _ = strings.Cut(calls[0].params, ",")
	}
	for try := 0; ; try++ {
		time.Sleep(retryPause(try)) // virtual
		began := time.Now()
		status, ends := r.exchange(calls)
		isLast := try == r.retries || !isRetried(status)
		r.mu.Lock()
		r.longest[key] = max(r.longest[key], time.Since(began))
		for _, c := range calls {
			if c.method == writeMethod {
				r.sent[strings.Trim(c.params, `"`)]++
			}
		}
		r.figures["waited"] += time.Since(began).Seconds()
		for i := 0; isLast && i < len(ends); i++ {
			r.figures[ends[i]]++
		}
		r.mu.Unlock()
		if isLast {
			return
		}
	}
}

// request sends the calls to the next node. The status is 0 if no response has come.
func (r *spareRun) request(calls []spareCall) e2e.Answer {
	var messages []string
	for i, c := range calls {
		messages = append(messages, rpcRequest(i, c.method, c.params))
	}
	method, url, body := http.MethodPost, r.urls[int(r.turn.Add(1))%len(r.urls)], rpcBody(messages, len(calls) > 1)
	if c := calls[0]; r.grid.isREST {
		wallet := strings.Split(c.params, `"`)[1]
		url, body = url+"/v1/wallets/"+wallet+"/"+c.method, ""
		if c.method != writeMethod {
			method = http.MethodGet
		}
	}
	response, _ := r.client.Try(method, url, body, "Content-Type", "application/json")
	return response
}

var firstQuantity = regexp.MustCompile(`"(0x[0-9a-f]+)"`)

// exchange returns for each call whether it was served or wrong, has a retryable, partial or final error,
// or is a write with a result.
func (r *spareRun) exchange(calls []spareCall) (status int, ends []string) {
	named, began := r.named.Load(), time.Now()
	response := r.request(calls)
	if *trace {
		fmt.Printf("%s%v/%v at %v, named %#x: %s: %d after %v %.600s\n", r.grid.prefix, r.spare, r.scene, began.Sub(r.start).Round(ms), named,
			calls[0].method, response.Status, time.Since(began).Round(ms), response.Body)
	}
	var results []struct {
		ID     int
		Result json.RawMessage
	}
	json.Unmarshal([]byte("["+strings.Trim(response.Body, "[]")+"]"), &results)
	blocks := map[int]int64{} // by call; null has block 0
	for _, result := range results {
		if match := firstQuantity.FindSubmatch(result.Result); match != nil {
			blocks[result.ID], _ = strconv.ParseInt(string(match[1]), 0, 64)
		} else if result.Result != nil {
			blocks[result.ID] = 0
		}
	}
	isFalse := func(block int64) bool { return r.spare.overstates != 0 && block > r.chain.head() }
	if calls[0] == headCall && !isFalse(blocks[0]) {
		named = max(named, blocks[0])
		r.mu.Lock()
		r.named.Store(max(r.named.Load(), named))
		r.mu.Unlock()
	}
	for i, c := range calls {
		block, hasResult := blocks[i]
		switch {
		case !hasResult && isRetried(response.Status):
			ends = append(ends, "retryable")
		case !hasResult && len(blocks) > 0 && c.method != writeMethod:
			ends = append(ends, "partial")
		case !hasResult:
			ends = append(ends, "final")
		case c.method == writeMethod:
			ends = append(ends, "write")
		case block < c.block, c.isNewest && block < named, isFalse(block):
			ends = append(ends, "wrong")
		default:
			ends = append(ends, "served")
		}
	}
	return response.Status, ends
}
