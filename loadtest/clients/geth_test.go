package clients

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/core/rawdb"
	"github.com/ethereum/go-ethereum/eth"
	"github.com/ethereum/go-ethereum/eth/ethconfig"
	"github.com/ethereum/go-ethereum/eth/filters"
	gethnode "github.com/ethereum/go-ethereum/node"
	"github.com/ethereum/go-ethereum/p2p"
	"github.com/ethereum/go-ethereum/rpc"

	"apiproxy.internal/loadtest/e2e"
)

// rpcCall is a JSON-RPC call.
type rpcCall struct {
	ID     json.RawMessage `json:"id"`
	Method string          `json:"method"`
	Params json.RawMessage `json:"params"`
}

func newCall(method, params string, args ...any) rpcCall {
	return rpcCall{[]byte("1"), method, fmt.Appendf(nil, "["+params+"]", args...)}
}

func (c rpcCall) body() []byte {
	params := c.Params
	if params == nil {
		params = []byte("[]")
	}
	return fmt.Appendf(nil, `{"jsonrpc":"2.0","id":1,"method":%q,"params":%s}`, c.Method, params)
}

// A reply is the member result or error of a response, with its name.
const nullReply, emptyReply = `"result":null`, `"result":[]`

func replyOf(status int, body []byte) string {
	var response struct{ Result, Error json.RawMessage }
	switch {
	case status != http.StatusOK:
		return fmt.Sprint("status ", status)
	case json.Unmarshal(body, &response) != nil:
		return "malformed: " + string(body)
	case response.Error != nil:
		return `"error":` + string(response.Error)
	}
	return `"result":` + string(response.Result)
}

// geth is a go-ethereum node that follows a script. It listens on no port.
type geth struct {
	script   *script
	step     int
	ethereum *eth.Ethereum
	server   *rpc.Server
}

func startGeth(t *testing.T, s *script) *geth {
	t.Helper()
	stack, err := gethnode.New(&gethnode.Config{P2P: p2p.Config{NoDiscovery: true, NoDial: true}})
	check(t, err)
	t.Cleanup(func() { check(t, stack.Close()) })
	config := ethconfig.Defaults
	config.Genesis, config.SyncMode = s.genesis, ethconfig.FullSync
	config.StateScheme, config.NoPruning, config.LogNoHistory = rawdb.HashScheme, true, true
	config.TrieCleanCache, config.TrieDirtyCache, config.SnapshotCache = 0, 0, 0
	config.EthDiscoveryURLs, config.SnapDiscoveryURLs = []string{}, []string{}
	g := &geth{script: s, step: -1}
	g.ethereum, err = eth.New(stack, &config)
	check(t, err)
	logs := filters.NewFilterAPI(filters.NewFilterSystem(g.ethereum.APIBackend, filters.Config{}))
	stack.RegisterAPIs([]rpc.API{{Namespace: "eth", Service: logs}})
	check(t, stack.Start())
	g.server, err = stack.RPCHandler()
	check(t, err)
	g.advance(t, 0)

	// An unknown receipt is an error until the transactions are indexed.
	pace, patience := time.NewTicker(5*time.Millisecond), time.After(e2e.Patience)
	defer pace.Stop()
	for g.reply(newCall("eth_getTransactionReceipt", "%q", common.Hash{1}.Hex())) != nullReply {
		select {
		case <-pace.C:
		case <-patience:
			t.Fatal("go-ethereum does not index its transactions")
		}
	}
	return g
}

// advance imports blocks as a consensus client has them imported: a new branch becomes the chain at once.
func (g *geth) advance(t *testing.T, step int) {
	t.Helper()
	chain := g.ethereum.BlockChain()
	for g.step < step {
		g.step++
		blocks := g.script.blocks[g.step]
		for _, b := range blocks {
			_, err := chain.InsertBlockWithoutSetHead(t.Context(), b, false)
			check(t, err)
		}
		_, err := chain.SetCanonical(blocks[len(blocks)-1])
		check(t, err)
		final := chain.GetHeaderByNumber(uint64(heightAt(g.step) - finality))
		chain.SetFinalized(final)
		chain.SetSafe(final)
	}
}

func (g *geth) reply(c rpcCall) string {
	r, w := httptest.NewRequest(http.MethodPost, "/", bytes.NewReader(c.body())), httptest.NewRecorder()
	r.Header.Set("Content-Type", "application/json")
	g.server.ServeHTTP(w, r)
	return replyOf(w.Code, w.Body.Bytes())
}
