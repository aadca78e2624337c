package cluster

import (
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
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/status"
)

const rangeError = `"error":{"code":-32600,"message":"Under the Free tier plan, you can make eth_getLogs requests with up to a 10 block range. ` +
	`Based on your parameters, this block range should work: [%#x, 0x9]."}`

// rpcNode is an upstream. Its state reads return its name.
type rpcNode struct {
	name, chainID string
	height        func() int64
	madeAt        func(height int64) time.Time // nil = blocks have no timestamp
	// errors are by method, and may have a verb for a number that differs each time.
	errors      map[string]string
	errorStatus int  // It is that of a single call's error.
	failsBatch  bool // One error stands for a whole batch.

	mu    sync.Mutex
	calls map[string]int
}

func newRPCNode(name string) *rpcNode {
	return &rpcNode{name: name, chainID: "0x539", height: func() int64 { return 1000 }, errorStatus: 400, calls: map[string]int{}}
}

func (n *rpcNode) count(method string) int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.calls[method]
}

func (n *rpcNode) respond(method string) (member string, failed bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.calls[method]++
	if failure := n.errors[method]; failure != "" {
		return strings.Replace(failure, "%#x", fmt.Sprintf("%#x", n.calls[method]), 1), true
	}
	switch height := n.height(); method {
	case "eth_chainId":
		return fmt.Sprintf(`"result":%q`, n.chainID), false
	case "eth_blockNumber":
		return fmt.Sprintf(`"result":"%#x"`, height), false
	case "eth_getBlockByNumber":
		timestamp := ""
		if n.madeAt != nil {
			timestamp = fmt.Sprintf(`,"timestamp":"%#x"`, n.madeAt(height).Unix())
		}
		return fmt.Sprintf(`"result":{"number":"%#x","hash":"0x%064[1]x","parentHash":"0x%064x"%s}`, height, height-1, timestamp), false
	}
	return fmt.Sprintf(`"result":%q`, n.name), false
}

func (n *rpcNode) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	body, _ := io.ReadAll(r.Body)
	isBatch := strings.HasPrefix(string(body), "[")
	if !isBatch {
		body = fmt.Appendf(nil, "[%s]", body)
	}
	var calls []struct {
		ID     json.RawMessage
		Method string
	}
	json.Unmarshal(body, &calls)
	var responses []string
	for _, call := range calls {
		member, failed := n.respond(call.Method)
		if failed && isBatch && n.failsBatch {
			call.ID = json.RawMessage("null")
		}
		response := fmt.Sprintf(`{"jsonrpc":"2.0","id":%s,%s}`, call.ID, member)
		if failed && (!isBatch || n.failsBatch) {
			w.WriteHeader(n.errorStatus)
		}
		if !isBatch || (failed && n.failsBatch) {
			io.WriteString(w, response)
			return
		}
		responses = append(responses, response)
	}
	io.WriteString(w, "["+strings.Join(responses, ",")+"]")
}

// spareConfig gives the spare so many requests a day. Without a spare, the provider has one account.
func spareConfig(t *testing.T, first, spare *rpcNode, day int) string {
	yaml := fmt.Sprintf("proxy: {cache_ttl: 1m}\nproviders:\n  rpc:\n    preset: alchemy-free\n    upstream: %q\n", e2e.NewServer(t, first).URL)
	if spare == nil {
		return yaml
	}
	return yaml + fmt.Sprintf(`    order: [default]
    accounts:
      default: {keys: [{value_env: ALCHEMY_API_KEY}]}
      spare: {plan: spare, upstream: %q, keys: [{value_env: ALCHEMY_API_KEY}]}
plans: {spare: {windows: {day: {limit: %d, per: day}}}}
`, e2e.NewServer(t, spare).URL, day)
}

func rpcCall(id int, method, params string) string {
	return fmt.Sprintf(`{"jsonrpc":"2.0","id":%d,"method":%q,"params":[%s]}`, id, method, params)
}

// postCalls takes the nodes in turn.
func postCalls(t *testing.T, c *e2e.Cluster, turn int, body string) (int, string) {
	t.Helper()
	request, _ := http.NewRequest(http.MethodPost, c.URL(turn%len(c.Nodes))+"/rpc", strings.NewReader(body))
	request.Header.Set("Content-Type", "application/json")
	response, err := c.Client.Do(request)
	rig.Must(t, err)
	defer response.Body.Close()
	text, _ := io.ReadAll(response.Body)
	return response.StatusCode, string(text)
}

func TestReadBeyondPlanGoesToSpare(t *testing.T) {
	const (
		rounds    = 9
		logs      = "eth_getLogs"
		write     = "eth_sendRawTransaction"
		other     = `"error":{"code":-32005,"message":"query returned more than 10000 results"}`
		oncePer   = -1 // Each node asks once.
		refusal   = `{"jsonrpc":"2.0","id":1,` + rangeError + `}`
		fromSpare = `{"jsonrpc":"2.0","id":1,"result":"spare"}`
		balance   = `{"jsonrpc":"2.0","id":2,"result":"first"}`
	)
	limited := map[string]string{logs: rangeError, write: rangeError}
	single := rpcCall(1, logs, `{"address":"0xROUND"}`)
	batch := "[" + single + "," + rpcCall(2, "eth_getBalance", `"0xROUND","0x1"`) + "]"
	withWrite := "[" + single + "," + rpcCall(2, write, `"0xROUND"`) + "]"
	writeRefusal := strings.Replace(refusal, `"id":1`, `"id":2`, 1)
	for _, row := range []struct {
		name, request string
		change        func(first, spare *rpcNode)
		status        int
		want          string
		spareLogs     int
	}{
		{"a call", single, nil, 200, fromSpare, rounds},
		{"a read in a batch", batch, nil, 200, "[" + fromSpare + "," + balance + "]", rounds},
		{"a write", rpcCall(1, write, `"0xROUND"`), nil, 400, refusal, 0},
		{"a batch with a write", withWrite, nil, 200, "[" + fromSpare + "," + writeRefusal + "]", rounds},
		{"one error for a batch of reads", "[" + single + "]", func(first, _ *rpcNode) { first.failsBatch = true }, 200, "[" + fromSpare + "]", rounds},
		{"one error for a batch with a write", withWrite, func(first, _ *rpcNode) { first.failsBatch = true }, 200, "[" + fromSpare + "," + writeRefusal + "]", rounds},
		{"the same plan", single, func(_, spare *rpcNode) { spare.errors = limited }, 400, refusal, oncePer},
		{"the same plan, in a batch", batch, func(_, spare *rpcNode) { spare.errors = limited }, 200, "[" + refusal + "," + balance + "]", oncePer},
		{"another error", single, func(_, spare *rpcNode) { spare.errors = map[string]string{logs: other} }, 400, refusal, rounds},
		{"another error, in a batch", batch, func(_, spare *rpcNode) { spare.errors = map[string]string{logs: other} }, 200, "[" + refusal + "," + balance + "]", rounds},
		{"another chain", single, func(_, spare *rpcNode) { spare.chainID = "0x5" }, 400, refusal, 0},
		{"an error with status 500", single, func(first, _ *rpcNode) {
			first.errors = map[string]string{logs: other}
			first.errorStatus = 500
		}, 500, `{"jsonrpc":"2.0","id":1,` + other + `}`, 0},
	} {
		standaloneAndOnThree(t, row.name, func(t *testing.T, launch func(string) *e2e.Cluster) {
			first, spare := newRPCNode("first"), newRPCNode("spare")
			first.errors = limited
			if row.change != nil {
				row.change(first, spare)
			}
			c := launch(spareConfig(t, first, spare, 100000))
			for round := 1; round <= rounds; round++ {
				code, body := postCalls(t, c, round, strings.ReplaceAll(row.request, "ROUND", fmt.Sprint(round)))
				if want := strings.ReplaceAll(row.want, "%#x", fmt.Sprintf("%#x", round)); code != row.status || body != want {
					t.Fatalf("round %d: got %d %s, want %d %s", round, code, body, row.status, want)
				}
				time.Sleep(time.Second) // virtual
			}
			want := row.spareLogs
			if want == oncePer {
				want = len(c.Nodes)
			}
			if spare.count(logs) != want || spare.count(write)+spare.count("eth_getBalance") != 0 {
				t.Errorf("the spare got %v, want %d of %s", spare.calls, want, logs)
			}
		})
	}
}

func TestReadBeyondPlanKeepsSparesLimit(t *testing.T) {
	standaloneAndOnThree(t, "a small day", func(t *testing.T, launch func(string) *e2e.Cluster) {
		first, spare := newRPCNode("first"), newRPCNode("spare")
		first.errors = map[string]string{"eth_getLogs": rangeError}
		c := launch(spareConfig(t, first, spare, 10))
		served := 0
		for round := range 20 {
			code, body := postCalls(t, c, round, rpcCall(1, "eth_getLogs", fmt.Sprintf(`{"address":"%#x"}`, round)))
			if code == 200 {
				served++
			} else if code != 503 && (code != 400 || !strings.Contains(body, "10 block range")) { // The last report may lack quota.
				t.Errorf("got %d %s, want the first error", code, body)
			}
			time.Sleep(time.Second) // virtual
		}
		want := 10 - spare.count("eth_chainId") - spare.count("eth_getBlockByNumber")
		if served < max(want-1, 1) || served > want || spare.count("eth_getLogs") != want {
			t.Errorf("%d were served, want %d; the spare got %v", served, want, spare.calls)
		}
	})
}

func TestPageBeyondPlanGoesToSpare(t *testing.T) {
	standaloneAndOnThree(t, "GET and POST", func(t *testing.T, launch func(string) *e2e.Cluster) {
		upstream := func(name, allowed string) string {
			return e2e.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.URL.Path != allowed {
					w.WriteHeader(http.StatusForbidden)
					w.(http.Flusher).Flush() // The body has no length.
				}
				io.WriteString(w, name)
			})).URL
		}
		c := launch(fmt.Sprintf(`plans: {p: {windows: {day: {limit: 100k, per: day}}}}
providers: {api: {upstream: %q, plan: p, signals: [{status: 403, means: not_in_plan}], accounts: {main: {}, spare: {upstream: %q}}}}`,
			upstream("first", "/basic"), upstream("spare", "/pro")))
		for request, want := range map[string]string{"GET /pro": "200 spare", "GET /enterprise": "403 first", "POST /pro": "403 first"} {
			method, path, _ := strings.Cut(request, " ")
			r, _ := http.NewRequest(method, c.URL(0)+"/api"+path, nil)
			response, err := c.Client.Do(r)
			rig.Must(t, err)
			body, _ := io.ReadAll(response.Body)
			response.Body.Close()
			if got := fmt.Sprint(response.StatusCode, " ", string(body)); got != want {
				t.Errorf("%s: got %s, want %s", request, got, want)
			}
		}
	})
}

func listsStall(c *e2e.Cluster) bool {
	source := c.Nodes[0].Status
	if c.Controller != nil {
		source = c.Controller.Status
	}
	return slices.ContainsFunc(source().Problems, func(p status.Problem) bool { return p.Kind == "head_stalled" })
}

func TestStalledHead(t *testing.T) {
	const stallAt, recoverAt = 30, 130
	for _, row := range []struct {
		name             string
		change           func(first, spare *rpcNode)
		alone, idle      bool
		listed, switches bool
	}{
		{name: "a spare is ahead", listed: true, switches: true},
		{name: "no spare", alone: true, listed: true},
		{name: "no traffic", idle: true},
		{name: "another chain", listed: true, change: func(_, spare *rpcNode) { spare.chainID = "0x5" }},
		{name: "a false height", listed: true, change: func(_, spare *rpcNode) {
			truth := spare.height
			spare.height = func() int64 { return truth() + 1e6 }
		}},
		{name: "irregular blocks", change: func(first, spare *rpcNode) {
			clock := spare.height
			first.height = func() int64 { return min(clock(), 1007) + min(max(clock()-1025, 0), 5) }
		}},
	} {
		standaloneAndOnThree(t, row.name, func(t *testing.T, launch func(string) *e2e.Cluster) {
			var start time.Time
			second := func() int64 { return int64(time.Since(start) / time.Second) }
			first, spare := newRPCNode("first"), newRPCNode("spare")
			spare.height = func() int64 { return 1000 + second() }
			first.height = func() int64 {
				if second() >= recoverAt {
					return 1000 + second()
				}
				return 1000 + min(second(), stallAt)
			}
			first.madeAt = func(height int64) time.Time { return start.Add(time.Duration(height-1000) * time.Second) }
			spare.madeAt = first.madeAt
			if row.change != nil {
				row.change(first, spare)
			}
			configured := spare
			if row.alone {
				configured = nil
			}
			start = time.Now()
			c := launch(spareConfig(t, first, configured, 100000))
			turn := 0
			pollUntil := func(end int64) {
				for ; second() < end; time.Sleep(700 * time.Millisecond) { // virtual
					turn++
					if !row.idle || second() < stallAt {
						postCalls(t, c, turn, rpcCall(1, "eth_blockNumber", ""))
					}
				}
			}
			wantFrom := func(name, method, params string) {
				t.Helper()
				for node := range c.Nodes {
					turn++
					if _, body := postCalls(t, c, node, rpcCall(1, method, fmt.Sprintf(params, turn))); !strings.Contains(body, name) {
						t.Errorf("at %d s, node %d: %s got %s, want it from %s", second(), node, method, body, name)
					}
				}
			}

			pollUntil(stallAt + 55)
			if listsStall(c) || spare.count("eth_blockNumber") != 0 {
				t.Errorf("before a minute has passed: listed %v, the spare got %v", listsStall(c), spare.calls)
			}
			pollUntil(recoverAt - 10)
			if listsStall(c) != row.listed {
				t.Errorf("the status lists a stall: %v", !row.listed)
			}
			reader := "first"
			if row.switches {
				reader = "spare"
			}
			wantFrom(reader, "eth_getBalance", `"%#x","latest"`)
			wantFrom(reader, "eth_sendRawTransaction", `"%#x"`)
			wantFrom(reader, "eth_newFilter", `{"address":"%#x"}`)

			pollUntil(recoverAt + 15)
			wantFrom("first", "eth_getBalance", `"%#x","latest"`)
			if listsStall(c) {
				t.Error("the stall is listed after the first upstream has caught up")
			}
		})
	}
}
