package clients

import (
	"math/big"
	"strings"
	"testing"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/consensus/beacon"
	"github.com/ethereum/go-ethereum/consensus/ethash"
	"github.com/ethereum/go-ethereum/core"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/core/vm"
	"github.com/ethereum/go-ethereum/core/vm/program"
	"github.com/ethereum/go-ethereum/crypto"
	"github.com/ethereum/go-ethereum/params"
)

// reorgDepths has the number of blocks that each step replaces. Every step raises the head by one.
var reorgDepths = []int{0, 0, 0, 1, 0, 3, 5, 0, 0, 2, 0, 5, 4, 0}

const (
	firstHeight = 80
	finality    = 8 // No backend is so late that it has another block at this depth.
	oldBlocks   = 6 // Blocks up to this one are far below the head, and the spare has pruned them.
	atLatest    = 0 // as the block of a call
)

func heightAt(step int) int { return firstHeight + step }

// Each block has one transaction, which makes the logger emit a log and gives it a balance that
// no other block has. The viewer returns that balance, and the reverter reverts with it.
var logger, viewer, reverter = common.HexToAddress("0xabcdef01"), common.HexToAddress("0xabcdef02"), common.HexToAddress("0xabcdef03")

// scriptedCall is a call with the replies of a node at the head.
type scriptedCall struct {
	rpcCall
	block   int      // the highest one that it is about
	replies []string // in each step
}

// script is the history of a chain, and the calls that readers choose from.
type script struct {
	genesis *core.Genesis
	blocks  [][]*types.Block // the new ones of each step
	calls   []*scriptedCall
}

func newScript(t *testing.T) *script {
	s := &script{}
	s.mine(t)
	s.addCalls()
	reference := startGeth(t, s)
	for step := range s.blocks {
		reference.advance(t, step)
		for _, c := range s.calls {
			c.replies = append(c.replies, reference.reply(c.rpcCall))
		}
	}
	return s
}

func (s *script) mine(t *testing.T) {
	key, err := crypto.GenerateKey()
	check(t, err)
	sender := crypto.PubkeyToAddress(key.PublicKey)
	withBalance := func(end vm.OpCode) types.Account {
		return types.Account{Balance: new(big.Int), Code: program.New().Push(logger).Op(vm.BALANCE).Push(0).Op(vm.MSTORE).Push(32).Push(0).Op(end).Bytes()}
	}
	config := *params.AllEthashProtocolChanges
	config.TerminalTotalDifficulty, config.ShanghaiTime = new(big.Int), new(uint64)
	s.genesis = &core.Genesis{Config: &config, GasLimit: 30e6, Difficulty: new(big.Int), Alloc: types.GenesisAlloc{
		sender:   {Balance: big.NewInt(9e18)},
		logger:   {Balance: new(big.Int), Code: program.New().Push(32).Push(0).Op(vm.LOG0).Bytes()},
		viewer:   withBalance(vm.RETURN),
		reverter: withBalance(vm.REVERT),
	}}
	var mined int64
	fill := func(_ int, b *core.BlockGen) {
		mined++
		b.SetPoS()
		b.AddTx(types.MustSignNewTx(key, types.LatestSigner(&config), &types.LegacyTx{
			Nonce: b.TxNonce(sender), To: &logger, Value: big.NewInt(1e6 + mined), Gas: 1e5, GasPrice: big.NewInt(1e10),
		}))
	}
	engine := beacon.New(ethash.NewFaker())
	db, first, _ := core.GenerateChainWithGenesis(s.genesis, engine, firstHeight, fill)
	s.blocks = [][]*types.Block{first}
	chain := append([]*types.Block(nil), first...)
	for _, depth := range reorgDepths[1:] {
		chain = chain[:len(chain)-depth]
		branch, _ := core.GenerateChain(&config, chain[len(chain)-1], engine, db, depth+1, fill)
		chain = append(chain, branch...)
		s.blocks = append(s.blocks, branch)
	}
}

func (s *script) addCalls() {
	add := func(block int, method, params string, args ...any) {
		s.calls = append(s.calls, &scriptedCall{rpcCall: newCall(method, params, args...), block: block})
	}
	add(atLatest, "eth_getBalance", `%q,"latest"`, logger.Hex())
	add(atLatest, "eth_call", `{"to":%q},"latest"`, viewer.Hex())
	add(atLatest, "eth_call", `{"to":%q},"latest"`, strings.ToLower(viewer.Hex()))
	add(atLatest, "eth_call", `{"to":%q},"latest"`, reverter.Hex())
	add(atLatest, "eth_getLogs", `{"fromBlock":"%#x","toBlock":"latest","blockHash":null}`, firstHeight-finality-1)
	add(atLatest, "eth_blockNumber", "")
	add(atLatest, "eth_getBlockByNumber", `"latest",false`)
	isRead := func(n int) bool { return (n > 2 && n <= oldBlocks) || n > firstHeight-finality }
	for n := range heightAt(len(s.blocks)) + 1 {
		if isRead(n) {
			add(n, "eth_getBlockByNumber", `"%#x",false`, n)
			add(n, "eth_getBlockReceipts", `"%#x"`, n)
			add(n, "eth_getLogs", `{"fromBlock":"%#x","toBlock":"%#x"}`, n-2, n)
			add(n, "eth_getBalance", `%q,"%#x"`, logger.Hex(), n)
			add(n, "eth_call", `{"to":%q},"%#x"`, reverter.Hex(), n)
		}
	}
	for _, branch := range s.blocks {
		for _, b := range branch {
			if n := int(b.NumberU64()); isRead(n) {
				add(n, "eth_getTransactionReceipt", "%q", b.Transactions()[0].Hash().Hex())
			}
		}
	}
}

// about is the calls about a range of blocks.
func (s *script) about(from, to int) (calls []*scriptedCall) {
	for _, c := range s.calls {
		if c.block >= from && c.block <= to {
			calls = append(calls, c)
		}
	}
	return calls
}
