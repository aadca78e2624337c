package timeline

import (
	"fmt"
	"strings"

	"apiproxy.internal/loadtest/fakeprovider/evm"
)

// FirstNonce is how many transactions each account has made before the timeline starts.
const FirstNonce = 7

// Transaction is mined in its block, whenever and however often it is sent to this provider.
type Transaction struct {
	Sender string
	Nonce  int64
	Block  int64
}

// Hash names the transaction. A block has room for one Transaction.
func (tx Transaction) Hash() string { return evm.TransactionHash(tx.Block, transactionsPerBlock-1) }

// Raw is the parameter of eth_sendRawTransaction. A sender raises the fee when it sends again.
func (tx Transaction) Raw(fee byte) string { return fmt.Sprintf("%s%02x", tx.rawPrefix(), fee) }

func (tx Transaction) rawPrefix() string {
	return fmt.Sprintf("0x02%s%08x", strings.TrimPrefix(tx.Sender, "0x"), tx.Nonce)
}

// nonceAt counts a sender's transactions up to a block.
func (t *Timeline) nonceAt(sender string, height int64) int64 {
	nonce := int64(FirstNonce)
	for _, tx := range t.Transactions {
		if tx.Sender == sender && tx.Block <= height {
			nonce++
		}
	}
	return nonce
}

func (t *Timeline) transactionCount(call evm.Call, head int64) ([]byte, *evm.Error) {
	if len(call.Params) == 0 {
		return nil, &evm.Error{Code: -32602, Message: "missing value for required argument 0"}
	}
	number, failure := t.height(call.Params[1:], head)
	if failure != nil {
		return nil, failure
	}
	height, _ := Height(number) // The chain has just written it.
	return fmt.Appendf(nil, `"%#x"`, t.nonceAt(strings.Trim(string(call.Params[0]), `"`), height)), nil
}

// send refuses a used nonce as go-ethereum does. It accepts unknown transactions, and never mines them.
func (t *Timeline) send(call evm.Call, head int64) ([]byte, *evm.Error) {
	for _, tx := range t.Transactions {
		if len(call.Params) == 0 || !strings.HasPrefix(string(call.Params[0]), `"`+tx.rawPrefix()) {
			continue
		}
		if next := t.nonceAt(tx.Sender, head); tx.Nonce < next {
			return nil, &evm.Error{Code: -32000, Message: fmt.Sprintf("nonce too low: next nonce %d, tx nonce %d", next, tx.Nonce)}
		}
		return fmt.Appendf(nil, "%q", tx.Hash()), nil
	}
	return fmt.Appendf(nil, `"0x%064x"`, checksum(call.Method, call.Params)), nil
}
