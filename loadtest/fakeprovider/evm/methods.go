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
}

var (
	noMethod  = &Error{-32601, "method not found"}
	badParams = &Error{-32602, "invalid params"}
	noBlock   = &Error{-32001, "block not found"}
	noTag     = &Error{-39001, "unknown block tag"}
	tooWide   = &Error{-32005, "block range too large"}
)

const maxLogRange = 1000

// Result is the JSON result of a call while the chain ends at head.
func (c Chain) Result(call Call, head int64) ([]byte, *Error) {
	switch call.Method {
	case "eth_chainId":
		return []byte(`"0x539"`), nil
	case "eth_blockNumber":
		return fmt.Appendf(nil, `"%#x"`, head), nil
	case "eth_call", "eth_getBalance":
		b, err := c.resolve(call.param(1), head)
		if err != nil {
			return nil, err
		}
		value := digest(b.hash(), string(call.param(0)))
		if call.Method == "eth_getBalance" {
			value = "0x1" + value[2:16]
		}
		return strconv.AppendQuote(nil, value), nil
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
		return c.encodeBlock(b, head, string(call.param(1)) == "true"), nil
	case "eth_getTransactionReceipt":
		id, ok := untag("transaction", strings.Trim(string(call.param(0)), `"`))
		number, index := id/maxTransactions, int(id%maxTransactions)
		if !ok || number > head || index >= c.Transactions {
			return []byte("null"), nil
		}
		return c.at(number, head).appendReceipt(nil, index), nil
	case "eth_getLogs":
		return c.logs(call.param(0), head)
	}
	return nil, noMethod
}

// resolve reads a block parameter: a tag, a number, a hash, or an object of EIP-1898.
func (c Chain) resolve(param []byte, head int64) (block, *Error) {
	var object struct{ BlockNumber, BlockHash string }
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
		id, ok := untag("block", text)
		if b := c.at(id/2, head); ok && b.number <= head && b.hash() == text {
			return b, nil
		}
		return block{}, noBlock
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

// logs has one log for each block, whatever the filter's address and topics.
func (c Chain) logs(param []byte, head int64) ([]byte, *Error) {
	var filter struct{ FromBlock, ToBlock, BlockHash json.RawMessage }
	if json.Unmarshal(param, &filter) != nil {
		return nil, badParams
	}
	if filter.BlockHash != nil {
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
	return appendList(nil, int(to.number-from.number)+1, func(dst []byte, i int) []byte {
		return c.at(from.number+int64(i), head).appendLog(dst, 0)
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

func (c Chain) encodeBlock(b block, head int64, full bool) []byte {
	dst := fmt.Appendf(nil, `{"number":"%#x","hash":%q,"parentHash":%q,"stateRoot":%q,"timestamp":"%#x","gasLimit":"0x2255100","logsBloom":%q,"transactions":`,
		b.number, b.hash(), c.at(max(b.number-1, 0), head).hash(), digest("state", b.hash()), c.Time(b.number).Unix(), emptyBloom)
	return append(appendList(dst, c.Transactions, func(dst []byte, i int) []byte {
		if !full {
			return strconv.AppendQuote(dst, TransactionHash(b.number, i))
		}
		return fmt.Appendf(dst, `{"hash":%q,"blockHash":%q,"blockNumber":"%#x","transactionIndex":"%#x","from":"%.42s","input":"0x%0136x"}`,
			TransactionHash(b.number, i), b.hash(), b.number, i, digest("from", b.number, i), i)
	}), '}')
}

func (b block) appendPlace(dst []byte, index int) []byte {
	return fmt.Appendf(dst, `{"blockHash":"%s","blockNumber":"%#x","transactionHash":"%s","transactionIndex":"%#x",`,
		b.hash(), b.number, TransactionHash(b.number, index), index)
}

func (b block) appendReceipt(dst []byte, index int) []byte {
	dst = fmt.Appendf(b.appendPlace(dst, index), `"from":"%.42s","to":"%.42s","type":"0x2","status":"0x1","gasUsed":"0xc350","cumulativeGasUsed":"%#x",`+
		`"effectiveGasPrice":"0x3b9aca00","contractAddress":null,"logsBloom":"%s","logs":[`, digest("from", b.number, index), digest("to", index%16), 50_000*(index+1), emptyBloom)
	return append(b.appendLog(dst, index), "]}"...)
}

func (b block) appendLog(dst []byte, index int) []byte {
	return fmt.Appendf(b.appendPlace(dst, index), `"logIndex":"%#x","removed":false,"address":"%.42s","topics":["%s","%s"],"data":"0x%0192x"}`,
		index, digest("to", index%16), digest("event"), digest("topic", b.number, index), index)
}
