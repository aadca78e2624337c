package evm

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
)

// Call is a JSON-RPC call.
type Call struct {
	ID     json.RawMessage   `json:"id"`
	Method string            `json:"method"`
	Params []json.RawMessage `json:"params"`
}

// Units is the price of the call.
func (c Call) Units() int64 {
	return cmp.Or(map[string]int64{"eth_blockNumber": 10, "eth_call": 26, "eth_getLogs": 60}[c.Method], 20)
}

func (c Call) param(i int) []byte {
	if i < len(c.Params) {
		return c.Params[i]
	}
	return nil
}

// Error is a JSON-RPC error.
type Error struct {
	Code    int    `json:"code"`
	Message string `json:"message"`
	Data    string `json:"data,omitempty"`
}

var (
	noMethod     = &Error{Code: -32601, Message: "method not found"}
	badParams    = &Error{Code: -32602, Message: "invalid params"}
	noBlock      = &Error{Code: -32001, Message: "block not found"}
	notCanonical = &Error{Code: -32000, Message: "hash is not currently canonical"}
	noTag        = &Error{Code: -39001, Message: "unknown block tag"}
	tooWide      = &Error{Code: -32005, Message: "block range too large"}
)

const maxLogRange = 1000

// Result is the JSON result of a call while the chain ends at head.
func (c Chain) Result(call Call, head int64) ([]byte, *Error) {
	switch call.Method {
	case "eth_chainId":
		return []byte(`"0x539"`), nil
	case "eth_blockNumber":
		return fmt.Appendf(nil, `"%#x"`, head), nil
	case "eth_gasPrice":
		return fmt.Appendf(nil, `"0x1%s"`, digest("gas", c.at(head, head).hash())[2:10]), nil
	case "eth_call", "eth_getBalance":
		b, err := c.resolve(call.param(1), head)
		if err != nil {
			return nil, err
		}
		return b.read(call)
	case "eth_getBlockByNumber", "eth_getBlockByHash", "eth_getBlockReceipts":
		b, err := c.resolve(call.param(0), head)
		switch {
		case err == noBlock:
			return []byte("null"), nil
		case err != nil:
			return nil, err
		case call.Method == "eth_getBlockReceipts":
			return appendList(nil, c.Transactions, b.appendReceipt), nil
		}
		return c.encodeBlock(b, string(call.param(1)) == "true"), nil
	case "eth_getTransactionReceipt", "eth_getTransactionByHash":
		return c.transaction(call, head), nil
	case "eth_getLogs":
		return c.logs(call.param(0), head)
	}
	return nil, noMethod
}

// transaction finds a transaction or its receipt. One of a block beyond the head is pending.
func (c Chain) transaction(call Call, head int64) []byte {
	hash := strings.ToLower(strings.Trim(string(call.param(0)), `"`))
	id, ok := untag("transaction", hash)
	number, index := id/maxTransactions, int(id%maxTransactions)
	receipt, pending := call.Method == "eth_getTransactionReceipt", number > head
	switch {
	case !ok || index >= c.Transactions || (receipt && pending):
		return []byte("null")
	case receipt:
		return c.at(number, head).appendReceipt(nil, index)
	case pending:
		return fmt.Appendf(nil, `{"hash":%q,"blockHash":null,"blockNumber":null,"transactionIndex":null}`, hash)
	}
	return c.at(number, head).appendTransaction(nil, index)
}

// byHash finds a block. As in go-ethereum, a replaced one stays known.
func (c Chain) byHash(hash string, requireCanonical bool, head int64) (block, *Error) {
	id, ok := untag("block", strings.ToLower(hash))
	b := block{number: id / 2, forked: id%2 == 1}
	switch {
	case !ok || b.number > head:
		return block{}, noBlock
	case b == c.at(b.number, head):
		return b, nil
	case b != c.at(b.number, b.number): // It never was the head either.
		return block{}, noBlock
	case requireCanonical:
		return block{}, notCanonical
	}
	return b, nil
}

// resolve reads a block parameter: a tag, a number, a hash, or an object of EIP-1898.
func (c Chain) resolve(param []byte, head int64) (block, *Error) {
	var object struct {
		BlockNumber, BlockHash string
		RequireCanonical       bool
	}
	text := strings.Trim(string(param), `"`)
	if json.Unmarshal(param, &object) == nil {
		text = cmp.Or(object.BlockHash, object.BlockNumber)
	}
	switch text {
	case "", "latest", "pending":
		return c.at(head, head), nil
	case "earliest":
		return block{}, nil
	case "finalized", "safe":
		if c.Finality == 0 {
			return block{}, noTag
		}
		return c.at(head-c.Finality, head), nil
	}
	if len(text) == 66 {
		return c.byHash(text, object.RequireCanonical, head)
	}
	digits, ok := strings.CutPrefix(text, "0x")
	number, err := strconv.ParseUint(digits, 16, 62)
	switch {
	case !ok || err != nil:
		return block{}, badParams
	case int64(number) > head:
		return block{}, noBlock
	}
	return c.at(int64(number), head), nil
}

// logs has one log for each block, whatever the topics. It is of the filter's address, if that is a single one.
func (c Chain) logs(param []byte, head int64) ([]byte, *Error) {
	var filter struct{ FromBlock, ToBlock, BlockHash, Address json.RawMessage }
	if json.Unmarshal(param, &filter) != nil {
		return nil, badParams
	}
	if filter.BlockHash != nil && string(filter.BlockHash) != "null" {
		filter.FromBlock, filter.ToBlock = filter.BlockHash, filter.BlockHash
	}
	from, fromErr := c.resolve(filter.FromBlock, head)
	to, toErr := c.resolve(filter.ToBlock, head)
	switch err := cmp.Or(fromErr, toErr); {
	case err != nil:
		return nil, err
	case from.number > to.number:
		return nil, badParams
	case to.number-from.number >= maxLogRange:
		return nil, tooWide
	}
	address := emitter(0)
	_ = json.Unmarshal(filter.Address, &address) // Anything but a string leaves it alone.
	return appendList(nil, int(to.number-from.number)+1, func(dst []byte, i int) []byte {
		return c.ancestor(to, from.number+int64(i)).appendLog(dst, 0, strings.ToLower(address))
	}), nil
}

func appendList(dst []byte, n int, item func(dst []byte, i int) []byte) []byte {
	dst = append(dst, '[')
	for i := range n {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = item(dst, i)
	}
	return append(dst, ']')
}

var emptyBloom = "0x" + strings.Repeat("0", 512)

func (c Chain) encodeBlock(b block, full bool) []byte {
	dst := fmt.Appendf(nil, `{"number":"%#x","hash":%q,"parentHash":%q,"stateRoot":%q,"timestamp":"%#x","gasLimit":"0x2255100","logsBloom":%q,"transactions":`,
		b.number, b.hash(), c.ancestor(b, max(b.number-1, 0)).hash(), digest("state", b.hash()), c.Time(b.number).Unix(), emptyBloom)
	return append(appendList(dst, c.Transactions, func(dst []byte, i int) []byte {
		if !full {
			return strconv.AppendQuote(dst, TransactionHash(b.number, i))
		}
		return b.appendTransaction(dst, i)
	}), '}')
}

func (b block) appendTransaction(dst []byte, index int) []byte {
	return fmt.Appendf(dst, `{"hash":%q,"blockHash":%q,"blockNumber":"%#x","transactionIndex":"%#x","from":"%.42s","input":"0x%0136x"}`,
		TransactionHash(b.number, index), b.hash(), b.number, index, digest("from", b.number, index), index)
}

// emitter is the contract that a transaction calls.
func emitter(index int) string { return digest("to", index%16)[:42] }

func (b block) appendPlace(dst []byte, index int) []byte {
	return fmt.Appendf(dst, `{"blockHash":"%s","blockNumber":"%#x","transactionHash":"%s","transactionIndex":"%#x",`,
		b.hash(), b.number, TransactionHash(b.number, index), index)
}

func (b block) appendReceipt(dst []byte, index int) []byte {
	dst = fmt.Appendf(b.appendPlace(dst, index), `"from":"%.42s","to":"%.42s","type":"0x2","status":"0x1","gasUsed":"0xc350","cumulativeGasUsed":"%#x",`+
		`"effectiveGasPrice":"0x3b9aca00","contractAddress":null,"logsBloom":"%s","logs":[`, digest("from", b.number, index), emitter(index), 50_000*(index+1), emptyBloom)
	return append(b.appendLog(dst, index, emitter(index)), "]}"...)
}

func (b block) appendLog(dst []byte, index int, address string) []byte {
	return fmt.Appendf(b.appendPlace(dst, index), `"logIndex":"%#x","removed":false,"address":"%.42s","topics":["%s","%s"],"data":"0x%0192x"}`,
		index, address, digest("event"), digest("topic", b.number, index), index)
}
