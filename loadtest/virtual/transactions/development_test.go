package transactions

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/gorilla/websocket"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/fakeprovider/evm"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/loadtest/internal/scripted"
)

const anvil, geth = "anvil/v1.3.0", "Geth/anvil/v1.16.0"

// A development node mines no block. Every balance is the number of its changes.
type development struct {
	*bench
	client string
	change scripted.Outcome // the response to any method that it does not know otherwise

	mu      sync.Mutex
	changes int
	calls   map[string]int
}

func startDevelopment(t *testing.T, nodes int, chain, client string, change scripted.Outcome) *development {
	d := &development{bench: direct(t, time.Hour), client: client, change: change, calls: map[string]int{}}
	d.upstream.with(func() { d.upstream.override = d.execute })
	d.launch(nodes, fmt.Sprintf("proxy: {cache_size: 1MiB}\nproviders: {api: {preset: alchemy-payg, upstream: %q, jsonrpc: {chain: %s}}}", d.upstream.withSockets(t), chain))
	return d
}

func (d *development) execute(c evm.Call) (_ scripted.Outcome, isHandled bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.calls[c.Method]++
	switch {
	case c.Method == "web3_clientVersion":
		return scripted.Result(fmt.Sprintf("%q", d.client)), true
	case c.Method == "eth_getBalance":
		return scripted.Result(fmt.Sprintf(`"%#x"`, d.changes)), true
	case c.Method == "eth_chainId":
		return scripted.Result(`"0x7a69"`), true
	case strings.HasPrefix(c.Method, "eth_"):
		return scripted.Outcome{}, false
	}
	d.changes++
	return d.change, true
}

func (d *development) changeDirectly() { d.execute(evm.Call{Method: "anvil_setBalance"}) }

func (d *development) count(method string) int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.calls[method]
}

func (d *development) wantCurrent(responses ...response) {
	d.t.Helper()
	d.mu.Lock()
	defer d.mu.Unlock()
	for i, r := range responses {
		if want := fmt.Sprintf(`"%#x"`, d.changes); r.result() != want {
			d.t.Fatalf("response %d: got %v, want %s", i, r, want)
		}
	}
}

func balanceAt(block string) string { return rpc("eth_getBalance", "%q,%q", address(0), block) }

func TestChangeOfADevelopmentChainShowsAtOnce(t *testing.T) {
	read := balanceAt("latest")
	overSocket := func(d *development) {
		dialer := websocket.Dialer{NetDialContext: d.Client.Transport.DialContext}
		conn, _, err := dialer.Dial("ws"+strings.TrimPrefix(d.urls[0], "http"), nil)
		rig.Must(d.t, err)
		defer conn.Close()
		rig.Must(d.t, conn.WriteMessage(websocket.TextMessage, []byte(rpc("hardhat_setBalance", ""))))
		_, _, err = conn.ReadMessage()
		rig.Must(d.t, err)
	}
	for name, c := range map[string]struct {
		chain, result string
		change        func(*development)
	}{
		"null":       {"evm", "null", func(d *development) { d.postAt(0, rpc("anvil_setBalance", "")) }},
		"no chain":   {"none", "true", func(d *development) { d.postAt(0, rpc("evm_revert", "")) }},
		"socket":     {"none", "true", overSocket},
		"in a batch": {"evm", `"0x0"`, func(d *development) { d.wantCurrent(d.postAt(0, batch(rpc("evm_mine", ""), read))) }},
	} {
		onOneAndThree(t, name, func(t *testing.T, nodes int) {
			d := startDevelopment(t, nodes, c.chain, geth, scripted.Result(c.result))
			if nodes > 1 {
				d.Link(2).Delay(5 * ms) // The round trip is within shared_cache_wait.
			}
			requests := []string{read, balanceAt("0x5"), batch(rpc("eth_chainId", ""), read)}
			readAll := func() {
				for _, request := range requests {
					d.wantCurrent(d.postAtAll(request)...)
				}
			}
			readAll()
			c.change(d)
			readAll()
			before := d.count("eth_chainId")
			d.changeDirectly()
			readAll()
			if d.count("eth_chainId") != before {
				t.Error("the chain id is not cached")
			}
		})
	}
}

func TestReadOfADevelopmentChainJoinsNoEarlierOne(t *testing.T) {
	onOneAndThree(t, "", func(t *testing.T, nodes int) {
		d := startDevelopment(t, nodes, "evm", anvil, scripted.Result("null"))
		d.post(rpc("web3_clientVersion", ""))
		var earlier sync.WaitGroup
		earlier.Go(func() { d.postAt(0, balanceAt("latest")) })
		time.Sleep(latency / 2) // virtual
		d.changeDirectly()
		d.wantCurrent(d.postAtAll(balanceAt("latest"))...)
		earlier.Wait()
	})
}

// The state changes beside the proxy, while a caller reads it three times a second.
func TestClientVersionShowsADevelopmentChainBeforePolls(t *testing.T) {
	onOneAndThree(t, "", func(t *testing.T, nodes int) {
		d := startDevelopment(t, nodes, "evm", anvil, scripted.Result("null"))
		for range 6 {
			d.changeDirectly()
			for i := range 9 {
				r := d.post(balanceAt("latest"))
				if time.Duration(i)*333*ms > latestTTL {
					d.wantCurrent(r)
				}
				time.Sleep(333 * ms) // virtual
			}
		}
		d.changeDirectly()
		d.wantCurrent(d.postAtAll(balanceAt("latest"))...)
		if asked := d.count("web3_clientVersion"); asked != 1 {
			t.Errorf("the version was requested %d times", asked)
		}
	})
}

func TestProductionChainKeepsItsCache(t *testing.T) {
	for method, outcome := range map[string]scripted.Outcome{
		"evm_estimateResources": scripted.Result("{}"),
		"anvil_setBalance":      scripted.Error(http.StatusOK, -32601, "method not found"),
		"evm_mine":              scripted.Error(http.StatusBadRequest, -32600, "unsupported method"),
		"hardhat_metadata":      scripted.Result(`null,"error":{"code":-32601,"message":"method not found"}`),
	} {
		e2e.RunVirtual(t, method, func(t *testing.T) {
			d := startDevelopment(t, 1, "evm", geth, outcome)
			d.post(rpc(method, ""))
			d.post(rpc("web3_clientVersion", ""))
			for range 30 {
				d.post(balanceAt("latest"))
				time.Sleep(500 * ms) // virtual
			}
			if reads, asked, polls := d.count("eth_getBalance"), d.count("web3_clientVersion"), d.count("eth_getBlockByNumber"); reads > 6 || asked != 1 || polls == 0 {
				t.Errorf("got %d reads, %d requests for the version and %d polls", reads, asked, polls)
			}
		})
	}
}

// The shared cache still has a result from before the mark, and no node has traffic.
func TestLaterNodeLearnsOfADevelopmentChain(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		d := startDevelopment(t, 2, "none", geth, scripted.Result("null"))
		d.post(rpc("eth_blockNumber", ""))
		d.postAtAll(balanceAt("0x5"))
		d.post(rpc("anvil_reset", ""))
		time.Sleep(10 * time.Second) // virtual
		rig.Must(t, d.AddNode())
		d.Converged(3)
		d.urls = d.URLs("/api")
		time.Sleep(2 * time.Second) // virtual
		for range 2 {
			d.wantCurrent(d.postAt(2, balanceAt("0x5")))
			d.changeDirectly()
		}
	})
}
