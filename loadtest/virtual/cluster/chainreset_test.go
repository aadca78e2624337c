package cluster

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/cluster"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/status"
)

// developmentChain has 1,000 blocks, whose hashes and state change with each restart.
type developmentChain struct{ restarts atomic.Int64 }

func (d *developmentChain) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var call struct {
		Method string
		Params []any
	}
	_ = json.NewDecoder(r.Body).Decode(&call) // The test sends nothing else.
	run := d.restarts.Load() + 1
	result := fmt.Sprintf(`"%#x"`, run)
	if call.Method == "eth_getBlockByNumber" {
		tag := fmt.Sprint(call.Params[0])
		n, err := strconv.ParseInt(tag, 0, 64)
		if err != nil {
			n = map[string]int64{"latest": 1000, "finalized": 900}[tag]
		}
		result = fmt.Sprintf(`{"number":"%#x","hash":"0x%x%063x","parentHash":"0x%[2]x%063[4]x"}`, n, run, n, n-1)
	}
	_, _ = fmt.Fprintf(w, `{"jsonrpc":"2.0","id":1,"result":%s}`, result)
}

func TestRestartedChainLeavesEveryCache(t *testing.T) {
	e2e.Virtual(t, testRestartedChainLeavesEveryCache)
}

func testRestartedChainLeavesEveryCache(t *testing.T) {
	chain := new(developmentChain)
	server := e2e.NewServer(t, chain)
	c := e2e.Start(t, 2, fmt.Sprintf("proxy: {cache_ttl: 1h, shared_cache_wait: 1s}\nrate_limit: {}\n"+
		"providers: {api: {upstream: %q, auth: {type: none}, protocol: jsonrpc, jsonrpc: {chain: evm, latest_ttl: 100ms}}}", server.URL),
		func(o *cluster.Options) { o.ControlListen = "127.0.0.1:0" })
	balance := func(node int, address, block string) e2e.Answer {
		return c.Client.Send("POST", c.URL(node)+"/api/", `{"jsonrpc":"2.0","id":1,"method":"eth_getBalance","params":["`+address+`","`+block+`"]}`)
	}
	// A node follows the chain only while requests arrive often enough to pay for its polls.
	demand := rig.Load{Schedule: rig.Rate(100), Send: func(rig.Request) rig.Response {
		return rig.Response{Status: balance(0, "0xa", "latest").Status}
	}}.Start(t.Context())
	defer demand.Stop()
	c.Client.Eventually("the cluster shows the chain", func() bool {
		var doc status.Document
		_ = json.Unmarshal([]byte(c.Client.Get(c.ControlURL()+"/status").Body), &doc) // An empty one is tried again.
		shown := doc.Providers["api"].Chain
		return shown != nil && shown.Head == 1000 && shown.Finalized == 900 && shown.PollRequests >= 2
	})
	for _, address := range []string{"0xb", "0xc"} {
		balance(0, address, "0x5")
		balance(1, address, "0x5")
	}

	chain.restarts.Add(1)
	c.Client.Eventually("both nodes have the new chain's state", func() bool {
		return strings.Contains(balance(0, "0xb", "0x5").Body, `"0x2"`) && strings.Contains(balance(1, "0xb", "0x5").Body, `"0x2"`)
	})
	demand.Stop()
	c.Client.Eventually("the operator is told", func() bool {
		return strings.Contains(c.Log("node-1", "error.log")+c.Log("node-2", "error.log"), "another chain than before")
	})
	rig.Must(t, c.AddNode())
	c.Converged(3)
	if got := balance(2, "0xc", "0x5").Body; !strings.Contains(got, `"0x2"`) {
		t.Errorf("a new node has the old chain's state: %s", got)
	}
}
