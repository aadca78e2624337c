package clients

import (
	"errors"
	"fmt"
	"math/big"
	"net"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/ethereum/go-ethereum"
	"github.com/ethereum/go-ethereum/accounts/abi/bind/v2"
	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/core/vm"
	"github.com/ethereum/go-ethereum/core/vm/program"
	"github.com/ethereum/go-ethereum/crypto"
	"github.com/ethereum/go-ethereum/eth/ethconfig"
	"github.com/ethereum/go-ethereum/ethclient"
	"github.com/ethereum/go-ethereum/ethclient/simulated"
	"github.com/ethereum/go-ethereum/node"
	"github.com/ethereum/go-ethereum/rpc"

	"apiproxy.internal/shared/testkit/porttest"
)

// startChain serves a simulated node at Alchemy's path.
func startChain(t *testing.T, accounts types.GenesisAlloc) (*simulated.Backend, pair[*ethclient.Client]) {
	t.Helper()
	addr := porttest.Addr(t)
	host, port, err := net.SplitHostPort(addr)
	check(t, err)
	chain := simulated.NewBackend(accounts, func(n *node.Config, _ *ethconfig.Config) {
		n.HTTPHost, n.HTTPModules, n.HTTPPathPrefix = host, []string{"eth"}, "/v2/"+providerKey
		n.HTTPPort, _ = strconv.Atoi(port)
	})
	t.Cleanup(func() { check(t, chain.Close()) })
	dial := func(url string) *ethclient.Client {
		c, err := ethclient.Dial(url)
		check(t, err)
		t.Cleanup(c.Close)
		return c
	}
	return chain, pair[*ethclient.Client]{dial("http://" + addr + "/v2/" + providerKey), dial(startNode(t, "alchemy-free", "http://"+addr))}
}

func TestEthereumTransactions(t *testing.T) {
	key, err := crypto.GenerateKey()
	check(t, err)
	ctx, from, logger := t.Context(), crypto.PubkeyToAddress(key.PublicKey), common.Address{1}
	chain, p := startChain(t, types.GenesisAlloc{
		from:   {Balance: big.NewInt(1e18)},
		logger: {Balance: new(big.Int), Code: program.New().Push(32).Push(0).Op(vm.LOG0).Bytes()},
	})
	id, err := p.proxied.ChainID(ctx)
	check(t, err)
	for range 2 { // a cached nonce would fail the second one
		nonce, err := p.proxied.PendingNonceAt(ctx, from)
		check(t, err)
		tx := types.MustSignNewTx(key, types.LatestSignerForChainID(id), &types.LegacyTx{Nonce: nonce, To: &logger, Value: big.NewInt(7), Gas: 1e6, GasPrice: big.NewInt(1e10)})
		check(t, p.proxied.SendTransaction(ctx, tx))
		if _, err := p.proxied.TransactionReceipt(ctx, tx.Hash()); err == nil {
			t.Fatal("a receipt before the block")
		}
		hash := chain.Commit()
		_, err = bind.WaitMined(ctx, p.direct, tx.Hash())
		check(t, err)
		_, err = bind.WaitMined(ctx, p.proxied, tx.Hash()) // The null above lasts until the node learns of the block.
		check(t, err)
		p.agree(t, "receipt", func(c *ethclient.Client) (any, error) { return c.TransactionReceipt(ctx, tx.Hash()) })
		p.agree(t, "header", func(c *ethclient.Client) (any, error) { return c.HeaderByHash(ctx, hash) })
		p.agree(t, "logs", func(c *ethclient.Client) (any, error) {
			return c.FilterLogs(ctx, ethereum.FilterQuery{BlockHash: &hash})
		})
	}
	equal(t, "balance", p.agree(t, "balance", func(c *ethclient.Client) (any, error) { return c.BalanceAt(ctx, logger, big.NewInt(2)) }), "14")
	p.agree(t, "batch, partly cached", func(c *ethclient.Client) (any, error) {
		batch := []rpc.BatchElem{
			{Method: "eth_getBalance", Args: []any{logger, "0x2"}, Result: new(any)},
			{Method: "eth_unknown", Result: new(any)},
			{Method: "eth_getBlockByNumber", Args: []any{"0x1", true}, Result: new(any)},
		}
		return batch, c.Client().BatchCallContext(ctx, batch)
	})
}

// reverting is a contract that reverts with Error(reason).
func reverting(reason string) types.Account {
	word := func(n int) []byte { return big.NewInt(int64(n)).FillBytes(make([]byte, 32)) }
	data := slices.Concat(crypto.Keccak256([]byte("Error(string)"))[:4], word(32), word(len(reason)), common.RightPadBytes([]byte(reason), 64))
	return types.Account{Balance: new(big.Int), Code: program.New().Mstore(data, 0).Push(len(data)).Push(0).Op(vm.REVERT).Bytes()}
}

func TestRevertReasonClosesNothing(t *testing.T) {
	reasons := map[common.Address]string{
		{1}: "Monthly capacity limit exceeded.", {2}: "App is inactive.", {3}: "Must be authenticated!",
		{4}: "Your app has exceeded its compute units per second capacity.",
	}
	contracts := types.GenesisAlloc{}
	for address, reason := range reasons {
		contracts[address] = reverting(reason)
	}
	_, p := startChain(t, contracts)
	for address, reason := range reasons {
		got := p.agree(t, reason, func(c *ethclient.Client) (any, error) {
			_, err := c.CallContract(t.Context(), ethereum.CallMsg{To: &address}, nil)
			if revert, ok := errors.AsType[rpc.DataError](err); ok {
				return fmt.Sprint(revert, revert.ErrorData()), nil
			}
			return nil, err
		})
		if !strings.Contains(got, "execution reverted: "+reason) {
			t.Errorf("got %s, want the reason %q", got, reason)
		}
		p.agree(t, "the next call", func(c *ethclient.Client) (any, error) { return c.CodeAt(t.Context(), address, nil) })
	}
}
