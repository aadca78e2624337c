//go:build scorecard

package scorecard

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"apiproxy.internal/loadtest/fakeprovider/evm"
)

const (
	firstBlock        = 20_000_000
	ethereumBlockTime = 12 * time.Second
)

// chain responds to JSON-RPC calls, with a block at regular intervals.
type chain struct {
	genesis   time.Time
	blockTime time.Duration
	filtered  atomic.Int64 // the last block that the only filter has announced
}

// head appears a twelfth of a block after its timestamp.
func (c *chain) head() int64 {
	return firstBlock + int64((time.Since(c.genesis)-c.blockTime/12)/c.blockTime)
}

// hash ends with the number of its block.
func hash(n, salt int64) string { return fmt.Sprintf("0x%016x%032x%016x", n*7919+salt, salt, n) }

func (c *chain) blockNumber(v any) int64 {
	if object, ok := v.(map[string]any); ok {
		v = cmp.Or(object["blockHash"], object["blockNumber"], object["number"])
	}
	text, _ := v.(string)
	switch {
	case text == "latest":
		return c.head()
	case text == "finalized":
		return c.head() - 64
	case len(text) == 66:
		text = "0x" + text[50:]
	}
	n, _ := strconv.ParseInt(text, 0, 64)
	return n
}

// result of a read of state is the number of its block.
func (c *chain) result(call evm.Call) string {
	switch call.Method {
	case "eth_chainId":
		if c.blockTime == ethereumBlockTime {
			return `"0x1"`
		}
		return `"0x2105"`
	case "eth_call", "eth_getBalance":
		return fmt.Sprintf(`"%#x"`, c.blockNumber(param(call, 1)))
	case "eth_getBlockReceipts":
		return fmt.Sprintf(`[{"blockNumber":"%#x","logs":[]}]`, c.blockNumber(param(call, 0)))
	case "eth_getFilterChanges":
		n := c.head()
		previous := c.filtered.Swap(n)
		if previous != n {
			return fmt.Sprintf("[%q]", hash(n, 0))
		}
		return "[]"
	case "eth_getBlockByNumber", "eth_getBlockByHash", "eth_getTransactionReceipt":
		n := c.blockNumber(param(call, 0))
		if n > c.head() {
			return "null"
		}
		if call.Method == "eth_getTransactionReceipt" {
			return fmt.Sprintf(`{"blockNumber":"%#x","blockHash":%q,"transactionHash":%q,"status":"0x1","logs":[]}`, n, hash(n, 0), param(call, 0))
		}
		return c.header(n)
	}
	return fmt.Sprintf(`"%#x"`, c.head())
}

func (c *chain) header(n int64) string {
	made := c.genesis.Add(time.Duration(n-firstBlock) * c.blockTime).Unix()
	return fmt.Sprintf(`{"number":"%#x","hash":%q,"parentHash":%q,"timestamp":"%#x","transactions":[]}`, n, hash(n, 0), hash(n-1, 0), made)
}

func param(c evm.Call, i int) (value any) {
	json.Unmarshal(c.Params[i], &value)
	return value
}

func rpcRequest(id int, method, params string) string {
	return fmt.Sprintf(`{"jsonrpc":"2.0","id":%d,"method":%q,"params":[%s]}`, id, method, params)
}

func rpcBody(messages []string, isBatch bool) string {
	if isBatch {
		return "[" + strings.Join(messages, ",") + "]"
	}
	return messages[0]
}

// contract returns the parameters of eth_call.
func contract(address int) string {
	return fmt.Sprintf(`{"to":"0x%040x","data":"0x70a08231"},"latest"`, address)
}

// balance returns the parameters of eth_getBalance.
func balance(address int) string { return fmt.Sprintf(`"0x%040x","latest"`, address) }
