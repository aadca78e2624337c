package clients

import (
	"context"
	"encoding/json"
	"fmt"
	"math/big"
	"math/rand/v2"
	"net"
	"strconv"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/accounts/abi/bind/v2"
	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/core/vm"
	"github.com/ethereum/go-ethereum/core/vm/program"
	"github.com/ethereum/go-ethereum/crypto"
	"github.com/ethereum/go-ethereum/eth/ethconfig"
	"github.com/ethereum/go-ethereum/ethclient"
	"github.com/ethereum/go-ethereum/ethclient/simulated"
	gethnode "github.com/ethereum/go-ethereum/node"

	"apiproxy.internal/dataplane/node"
	"apiproxy.internal/loadtest/cluster"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/porttest"
)

type rpcCall struct {
	method string
	params []any
}

// state is what the simulated node returned to each call, until a block changed that.
type state struct {
	results []string
	until   time.Time // zero for the current one
}

// differential is a simulated node behind proxy nodes, and the record of its results.
type differential struct {
	*testing.T
	chain  *simulated.Backend
	direct *ethclient.Client
	nodes  []*ethclient.Client
	send   func() common.Hash
	calls  []rpcCall // the first one reads the balance that each transaction changes
	states []state
}

func newDifferential(t *testing.T, nodes int, settings string) *differential {
	key, err := crypto.GenerateKey()
	check(t, err)
	from, logger, addr := crypto.PubkeyToAddress(key.PublicKey), common.Address{1}, porttest.Addr(t)
	host, port, err := net.SplitHostPort(addr)
	check(t, err)
	d := &differential{T: t, chain: simulated.NewBackend(types.GenesisAlloc{
		from:   {Balance: big.NewInt(1e18)},
		logger: {Balance: new(big.Int), Code: program.New().Push(32).Push(0).Op(vm.LOG0).Bytes()},
	}, func(n *gethnode.Config, _ *ethconfig.Config) {
		n.HTTPHost, n.HTTPModules = host, []string{"eth"}
		n.HTTPPort, _ = strconv.Atoi(port)
	})}
	t.Cleanup(func() { check(t, d.chain.Close()) })
	dial := func(url string) *ethclient.Client {
		c, err := ethclient.Dial(url)
		check(t, err)
		t.Cleanup(c.Close)
		return c
	}
	d.direct = dial("http://" + addr)

	doc, _, err := config.Parse(fmt.Appendf(nil, "rate_limit: {}\nproviders: {api: {prefix: /api/, upstream: 'http://%s', auth: {type: none}, protocol: jsonrpc, jsonrpc: {%s}}}", addr, settings))
	check(t, err)
	o := cluster.Options{
		Nodes: nodes, Listen: "127.0.0.1:0", Config: doc, RealProviders: true, Dir: t.TempDir(), LogDir: t.TempDir(),
		Lookup: func(string) (string, bool) { return "", false },
		Node:   func(_ int, o *node.Options) { o.DrainDelay, o.DrainTimeout = 0, time.Second },
	}
	if nodes > 1 {
		o.ControlListen = "127.0.0.1:0"
	}
	c, err := cluster.Start(o)
	check(t, err)
	t.Cleanup(func() { check(t, c.Stop(context.Background())) })
	if nodes > 1 {
		check(t, c.WaitConverged(t.Context(), nodes))
	}
	for i := range nodes {
		d.nodes = append(d.nodes, dial(c.URL(i)+"/api/"))
	}

	id, err := d.direct.ChainID(t.Context())
	check(t, err)
	nonce := uint64(0)
	d.send = func() common.Hash {
		tx := types.MustSignNewTx(key, types.LatestSignerForChainID(id), &types.LegacyTx{Nonce: nonce, To: &logger, Value: big.NewInt(7), Gas: 1e6, GasPrice: big.NewInt(1e10)})
		check(t, d.nodes[0].SendTransaction(t.Context(), tx))
		nonce++
		d.calls = append(d.calls, rpcCall{"eth_getTransactionReceipt", []any{tx.Hash()}})
		return tx.Hash()
	}
	d.calls = []rpcCall{
		{"eth_getBalance", []any{logger, "latest"}}, {"eth_getBalance", []any{from, "latest"}}, {"eth_blockNumber", nil},
		{"eth_getBlockByNumber", []any{"latest", false}},
	}
	for n := 1; n <= 6; n++ {
		number := fmt.Sprintf("%#x", n)
		d.calls = append(d.calls, rpcCall{"eth_getBlockByNumber", []any{number, true}}, rpcCall{"eth_getBalance", []any{logger, number}},
			rpcCall{"eth_getLogs", []any{map[string]string{"fromBlock": "0x1", "toBlock": number}}})
	}
	d.commit()
	return d
}

func (d *differential) result(c *ethclient.Client, i int) string {
	var raw json.RawMessage
	if err := c.Client().CallContext(d.Context(), &raw, d.calls[i].method, d.calls[i].params...); err != nil {
		return "error: " + err.Error()
	}
	return string(raw)
}

// record follows each change of the chain.
func (d *differential) record() {
	if len(d.states) > 0 {
		d.states[len(d.states)-1].until = time.Now()
	}
	var s state
	for i := range d.calls {
		s.results = append(s.results, d.result(d.direct, i))
	}
	d.states = append(d.states, s)
}

func (d *differential) commit() {
	d.chain.Commit()
	d.record()
}

// transact mines a transaction, and gets its receipt through a node.
func (d *differential) transact(through *ethclient.Client) {
	hash := d.send()
	d.chain.Commit()
	_, err := bind.WaitMined(d.Context(), d.direct, hash)
	check(d.T, err)
	d.record()
	_, err = through.TransactionReceipt(d.Context(), hash)
	check(d.T, err)
	equal(d.T, "balance after the receipt", d.result(through, 0), d.result(d.direct, 0))
}

// reorganise replaces the newest block. Its transactions come back in the replacement.
func (d *differential) reorganise() {
	head, err := d.direct.HeaderByNumber(d.Context(), nil)
	check(d.T, err)
	check(d.T, d.chain.Fork(head.ParentHash))
	d.record()
	d.commit()
}

// compare fails unless a node returns what the simulated node has returned within ttl.
func (d *differential) compare(through *ethclient.Client, i int, ttl time.Duration) {
	since := time.Now().Add(-ttl)
	got := d.result(through, i)
	for _, s := range d.states {
		if i < len(s.results) && s.results[i] == got && (s.until.IsZero() || s.until.After(since)) {
			return
		}
	}
	if want := d.result(d.direct, i); got != want {
		d.Fatalf("%v: got %.300s, want %.300s", d.calls[i], got, want)
	}
}

func TestResultsThroughReorganisations(t *testing.T) {
	const ttl = 150 * time.Millisecond
	for _, nodes := range []int{1, 3} {
		for _, settings := range []string{"latest_ttl: 150ms", "latest_ttl: 150ms, chain: evm"} {
			t.Run(fmt.Sprint(nodes, " ", settings), func(t *testing.T) {
				t.Parallel()
				d, r := newDifferential(t, nodes, settings), rand.New(rand.NewPCG(1, uint64(nodes)))
				pace := time.NewTicker(2 * time.Millisecond)
				defer pace.Stop()
				for step := range 9 {
					if step%3 == 2 {
						d.reorganise()
					} else {
						d.transact(d.nodes[r.IntN(nodes)])
					}
					for end := time.Now().Add(3 * ttl); time.Now().Before(end); <-pace.C {
						d.compare(d.nodes[r.IntN(nodes)], r.IntN(len(d.calls)), ttl)
					}
				}
			})
		}
	}
}

// With a latest_ttl of an hour only the leader's relay can end the other nodes' results.
func TestReceiptEndsLatestOnAllNodes(t *testing.T) {
	d := newDifferential(t, 3, "latest_ttl: 1h")
	for round := range 3 {
		for _, n := range d.nodes {
			d.result(n, 0)
		}
		hash := d.send()
		d.chain.Commit()
		_, err := bind.WaitMined(t.Context(), d.direct, hash)
		check(t, err)
		want := d.result(d.direct, 0)
		_, err = d.nodes[round].TransactionReceipt(t.Context(), hash)
		check(t, err)
		began := time.Now()
		for d.result(d.nodes[(round+1)%3], 0) != want {
			if time.Since(began) > 20*time.Second {
				t.Fatal("another node still serves the balance before the receipt")
			}
		}
		t.Log("another node saw the block after", time.Since(began))
	}
}
