package clients

import (
	"context"
	"encoding/json"
	"fmt"
	"math/big"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum"
	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/core/vm"
	"github.com/ethereum/go-ethereum/core/vm/program"
	"github.com/ethereum/go-ethereum/crypto"
	"github.com/ethereum/go-ethereum/eth/ethconfig"
	"github.com/ethereum/go-ethereum/ethclient"
	"github.com/ethereum/go-ethereum/ethclient/simulated"
	"github.com/ethereum/go-ethereum/node"
	"github.com/gorilla/websocket"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/cluster"
	"apiproxy.internal/shared/testkit/porttest"
)

func next[T any](t *testing.T, events <-chan T) (event T) {
	t.Helper()
	select {
	case event = <-events:
	case <-time.After(e2e.Patience):
		t.Fatal("an event is missing")
	}
	return event
}

// Prices of the provider, in units.
const perCall, perEvent, perByte = 5, 50, 1

// billing stands before go-ethereum's node as a provider's gateway does, and keeps the bill.
type billing struct {
	node          string
	events, units atomic.Int64
}

func (b *billing) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	back, _, err := websocket.DefaultDialer.Dial("ws://"+b.node+r.URL.Path, nil) //nolint:bodyclose // the socket owns it
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadGateway)
		return
	}
	front, err := new(websocket.Upgrader).Upgrade(w, r, nil)
	if err != nil {
		_ = back.Close()
		return
	}
	go b.pass(front, back)
	b.pass(back, front)
}

func (b *billing) pass(from, to *websocket.Conn) {
	defer func() { _ = to.Close() }()
	for {
		kind, message, err := from.ReadMessage()
		var call struct{ Method string }
		if err != nil || json.Unmarshal(message, &call) != nil {
			return
		}
		if call.Method == "eth_subscription" {
			b.events.Add(1)
			b.units.Add(perEvent + perByte*int64(len(message)))
		} else if call.Method != "" {
			b.units.Add(perCall)
		}
		if to.WriteMessage(kind, message) != nil {
			return
		}
	}
}

// Three nodes of a cluster pass every head and log once and in order, and charge what the provider bills.
func TestEthereumSubscriptions(t *testing.T) {
	const blocks = 10
	key, err := crypto.GenerateKey()
	check(t, err)
	ctx, logger, addr := context.Background(), common.Address{1}, porttest.Addr(t)
	host, port, err := net.SplitHostPort(addr)
	check(t, err)
	chain := simulated.NewBackend(types.GenesisAlloc{
		crypto.PubkeyToAddress(key.PublicKey): {Balance: big.NewInt(1e18)},
		logger:                                {Balance: new(big.Int), Code: program.New().Push(32).Push(0).Op(vm.LOG0).Bytes()},
	}, func(n *node.Config, _ *ethconfig.Config) {
		n.WSHost, n.WSModules, n.WSPathPrefix = host, []string{"eth"}, "/v2/"+providerKey
		n.WSPort, _ = strconv.Atoi(port)
	})
	t.Cleanup(func() { check(t, chain.Close()) })
	bill := &billing{node: addr}
	nodes := e2e.Start(t, 3, fmt.Sprintf(`
providers: {api: {preset: alchemy-free, prefix: /api/, upstream: %q}}
plans: {alchemy-free: {unit: units, windows: {month: {limit: 1M, per: month}}, costs: [{rpc: "*", cost: %d}], pushed: {per_message: %d, per_byte: %d}}}`,
		serve(t, bill), perCall, perEvent, perByte), func(o *cluster.Options) {
		o.ControlListen, o.Token, o.RealProviders = "127.0.0.1:0", "admin-token-0123456789abcdef", true
		o.Lookup = func(name string) (string, bool) { return providerKey, name == "ALCHEMY_API_KEY" }
	})
	urls := nodes.URLs("/api/")
	var clients [3]*ethclient.Client
	var heads [3]chan *types.Header
	var logs [3]chan types.Log
	for i := range urls {
		c, err := ethclient.Dial("ws" + strings.TrimPrefix(urls[i], "http"))
		clients[i] = c
		check(t, err)
		t.Cleanup(c.Close)
		heads[i], logs[i] = make(chan *types.Header, blocks), make(chan types.Log, blocks)
		_, err = c.SubscribeNewHead(ctx, heads[i])
		check(t, err)
		_, err = c.SubscribeFilterLogs(ctx, ethereum.FilterQuery{}, logs[i])
		check(t, err)
	}
	for nonce := range uint64(blocks) {
		tx := types.MustSignNewTx(key, types.LatestSignerForChainID(big.NewInt(1337)), &types.LegacyTx{Nonce: nonce, To: &logger, Gas: 1e6, GasPrice: big.NewInt(1e10)})
		check(t, chain.Client().SendTransaction(ctx, tx))
		hash := chain.Commit()
		for i := range urls {
			equal(t, "head", next(t, heads[i]).Hash().Hex(), hash.Hex())
			equal(t, "log", next(t, logs[i]).TxHash.Hex(), tx.Hash().Hex())
		}
	}
	for i, c := range clients {
		height, err := c.BlockNumber(ctx) // its response follows any surplus event
		check(t, err)
		equal(t, "height and surplus events", fmt.Sprint(height, len(heads[i]), len(logs[i])), fmt.Sprint(blocks, 0, 0))
	}
	equal(t, "events billed", fmt.Sprint(bill.events.Load()), fmt.Sprint(len(urls)*2*blocks))
	var charged float64
	for _, url := range nodes.URLs("/metrics") {
		charged += e2e.Series(t, nodes.Client.Get(url).Body)[`api_proxy_units_total{provider="api",account="default",result="charged"}`]
	}
	equal(t, "units", fmt.Sprint(charged), fmt.Sprint(bill.units.Load()))
	t.Logf("%d events, %d units billed, %.0f charged", bill.events.Load(), bill.units.Load(), charged)
}
