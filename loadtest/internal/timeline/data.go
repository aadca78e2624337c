package timeline

import (
	"encoding/json"
	"fmt"
	"hash/crc32"
	"strings"
	"time"

	"apiproxy.internal/loadtest/fakeprovider/evm"
	"apiproxy.internal/loadtest/fakeprovider/market"
)

// transactionsPerBlock is how many receipts of a block can be requested by their hash.
const transactionsPerBlock = 200

// Item is a member of a page: a price under its id, or any other data under "data".
type Item struct {
	// ReadAt is in Unix milliseconds, because seconds are too coarse to order responses.
	ReadAt int64 `json:"last_updated_at"`
}

// ReadAt is when the provider has read the data that it serves for a target at a moment.
func (t *Timeline) ReadAt(target string, at time.Duration) time.Duration {
	if t.AtEdge == nil || !t.AtEdge(target) {
		return at.Truncate(time.Millisecond)
	}
	lifetime := market.Demo.Prices
	phase := time.Duration(crc32.ChecksumIEEE([]byte(target))) * time.Millisecond % lifetime
	return (at + phase).Truncate(lifetime) - phase
}

// Items returns the body of a page. The routes of package market are served by it, so a price
// needs an id of market.Coin, and has its time with include_last_updated_at=true.
func (t *Timeline) Items(target string, readAt time.Duration) any {
	stamp := t.Start.Add(readAt).UnixMilli()
	if query, known := market.Parse(target); known {
		return query.Items(func(string) int64 { return stamp })
	}
	return map[string]Item{"data": {ReadAt: stamp}}
}

// Head is the height of the newest block at a moment.
func (t *Timeline) Head(at time.Duration) int64 { return t.chain(0).Head(t.Start.Add(at)) }

// ReplacedAt is when a block stops being the newest.
func (t *Timeline) ReplacedAt(height int64) time.Duration {
	return t.chain(0).Time(height + 1).Sub(t.Start)
}

func (t *Timeline) chain(transactions int) evm.Chain {
	return evm.Chain{Start: t.Start, BlockTime: t.BlockTime, Finality: 64, Transactions: transactions}
}

// Result is the result of a call at a moment. The value of any state is the height of its block.
func (t *Timeline) Result(call evm.Call, at time.Duration) ([]byte, *evm.Error) {
	if t.StallFrom <= at && at < t.StallTo {
		at = t.StallFrom
	}
	head := t.Head(at)
	if t.LimitsLogs && call.Method == "eth_getLogs" {
		return nil, &evm.Error{Code: -32600, Message: "Under the Free tier plan, you can make eth_getLogs requests with up to a 1 block range."}
	}
	switch call.Method {
	case "eth_call", "eth_getBalance":
		return t.height(call.Params[min(1, len(call.Params)):], head)
	case "alchemy_getAssetTransfers":
		return []byte(`{"transfers":[]}`), nil
	case "eth_sendRawTransaction":
		return fmt.Appendf(nil, `"0x%064x"`, crc32.ChecksumIEEE(fmt.Appendf(nil, "%s", call.Params))), nil
	case "eth_getTransactionReceipt", "eth_getTransactionByHash":
		return t.chain(transactionsPerBlock).Result(call, head)
	}
	// Whole blocks list one transaction, which saves CPU time.
	return t.chain(1).Result(call, head)
}

// height resolves an optional block parameter.
func (t *Timeline) height(params []json.RawMessage, head int64) ([]byte, *evm.Error) {
	if len(params) == 0 || strings.Contains(string(params[0]), "latest") {
		return fmt.Appendf(nil, `"%#x"`, head), nil
	}
	encoded, failure := t.chain(0).Result(evm.Call{Method: "eth_getBlockByNumber", Params: params[:1]}, head)
	if failure != nil {
		return nil, failure
	}
	var block struct{ Number json.RawMessage }
	if json.Unmarshal(encoded, &block) != nil || block.Number == nil {
		return nil, &evm.Error{Code: -32001, Message: "block not found"}
	}
	return block.Number, nil
}
