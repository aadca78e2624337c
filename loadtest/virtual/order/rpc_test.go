package order

import (
	"encoding/json"
	"fmt"
	"strconv"
	"strings"

	"apiproxy.internal/loadtest/fakeprovider/evm"
)

const (
	blockNumber     = "eth_blockNumber"
	getBalance      = "eth_getBalance"
	getBlock        = "eth_getBlockByNumber"
	getNonce        = "eth_getTransactionCount"
	sendTransaction = "eth_sendRawTransaction"

	atLatest = `"0x0000000000000000000000000000000000000001","latest"`
)

// A call has its parameters as JSON without the brackets.
type call struct{ method, params string }

var (
	readBalance = call{getBalance, atLatest}
	readHead    = call{blockNumber, ""}
	readPending = call{getNonce, `"0x01","pending"`}
)

// payment sends a transaction of type 2 that has only a chain id and a nonce, and no signature.
func payment(nonce int64) call {
	return call{sendTransaction, fmt.Sprintf(`"0x02c50182%04x80"`, nonce)}
}

func nonceOf(payment evm.Call) int64 {
	nonce, _ := strconv.ParseInt(param(payment, 0)[10:14], 16, 64)
	return nonce
}

func (c call) encode(id int) string {
	return fmt.Sprintf(`{"jsonrpc":"2.0","id":%d,"method":%q,"params":[%s]}`, id, c.method, c.params)
}

// encode returns a single call or a batch. The ids count from 1.
func encode(calls []call) string {
	if len(calls) == 1 {
		return calls[0].encode(1)
	}
	messages := make([]string, len(calls))
	for i, c := range calls {
		messages[i] = c.encode(i + 1)
	}
	return "[" + strings.Join(messages, ",") + "]"
}

// A result is JSON. It is empty if the call has failed.
type result string

// number reads Ethereum's quantity, or Solana's number, which may come with a context.
func (r result) number() (n int64, isServed bool) {
	if strings.HasPrefix(string(r), `{"context"`) {
		var solana struct{ Value int64 }
		err := json.Unmarshal([]byte(r), &solana)
		return solana.Value, err == nil
	}
	n, err := strconv.ParseInt(strings.Trim(string(r), `"`), 0, 64)
	return n, err == nil
}

// decode returns the results of a response to so many calls, in the order of their ids.
func decode(body string, calls int) []result {
	responses := make([]struct {
		ID     int
		Result json.RawMessage
	}, 1)
	if strings.HasPrefix(body, "[") {
		json.Unmarshal([]byte(body), &responses)
	} else {
		json.Unmarshal([]byte(body), &responses[0])
	}
	results := make([]result, calls)
	for _, r := range responses {
		if r.ID >= 1 && r.ID <= calls {
			results[r.ID-1] = result(r.Result)
		}
	}
	return results
}

// param returns a parameter that is a string, and otherwise "".
func param(c evm.Call, i int) (value string) {
	if i < len(c.Params) {
		json.Unmarshal(c.Params[i], &value)
	}
	return value
}

func quantity(n int64) string { return fmt.Sprintf(`"%#x"`, n) }
