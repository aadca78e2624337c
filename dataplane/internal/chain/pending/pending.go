// Package pending keeps a wallet from getting a nonce that it has just used.
//
// Each upstream has its own pending transactions, and no block orders them. For example, the first upstream accepts
// a transaction with nonce 7. A spare has not heard of it, and returns 7 as the nonce at "pending". The wallet's next
// transaction would then be refused, or would replace the last one.
package pending

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"regexp"
	"slices"

	"apiproxy.internal/dataplane/internal/chain"
	"apiproxy.internal/dataplane/internal/codec/jsonrpc"
	"apiproxy.internal/dataplane/internal/codec/transaction"
	"apiproxy.internal/shared/wire"
)

// Calls are those of a request that send a transaction or read a nonce at "pending". They do not refer to its body.
type Calls struct {
	Chain *chain.Chain
	Sent  int64
	byID  map[string]call // The id is empty if the call has none, or if it is cut off.
}

type call struct {
	sends  bool
	sender uint64 // see jsonrpc.SenderOf
	nonce  uint64 // of the transaction
}

const (
	sendMethod = "eth_sendRawTransaction"
	hashLength = len(`"0x"`) + 64
	// maxDigits bounds what is decoded of a transaction. Pools take 128 KiB, not counting the blobs.
	maxDigits = 2 * 256 << 10
)

// endings complete a body that is cut off within a transaction.
var endings = []string{`"]}`, `"]}]`, `"],"jsonrpc":"2.0"}`, `"],"jsonrpc":"2.0"}]`}

// Find reads a body, or the start of one. It returns nil if there is no such call.
func Find(body []byte, isWhole bool) *Calls {
	if !bytes.Contains(body, []byte(sendMethod)) && !bytes.Contains(body, []byte(`"pending"`)) {
		return nil
	}
	var batch jsonrpc.Batch
	parses := func(ending string) bool { return batch.Parse(slices.Concat(body, []byte(ending))) == nil }
	if batch.Parse(body) != nil && (isWhole || !slices.ContainsFunc(endings, parses)) {
		return nil
	}
	byID := map[string]call{}
	for _, c := range batch.Calls {
		if sender := c.PendingNonceOf(); sender != 0 && c.ID != nil {
			byID[string(c.ID)] = call{sender: sender}
		} else if bytes.HasPrefix(c.Method, []byte(sendMethod)) {
			digits := bytes.TrimPrefix(jsonrpc.At(c.Params, []string{"0"}), []byte(`"0x`))
			raw, _ := hex.AppendDecode(nil, digits[:min(len(digits), maxDigits)]) // It stops at the closing quote.
			if tx, ok := transaction.Parse(raw); ok {
				byID[string(c.ID)] = call{sends: true, sender: jsonrpc.SenderOf(tx.Sender), nonce: tx.Nonce}
			}
		}
	}
	if len(byID) == 0 {
		return nil
	}
	return &Calls{byID: byID}
}

// accepted matches a transaction's hash, the receipt from eth_sendRawTransactionSync, and the errors with which
// go-ethereum, Besu, Erigon, Nethermind and Anvil say that they have the transaction already.
var accepted = regexp.MustCompile(`(?i)"(result|transactionHash)"\s*:\s*"0x|already[ _]?(known|imported|exists)|\bknown transaction`)

const usedNonceError = `{"jsonrpc":"2.0","id":%s,"error":{"code":-32603,"message":"this upstream may lack a transaction ` +
	`that another has just accepted; request the nonce again, over HTTP and without a transaction in the batch"}}`

// Review tells the chain of an upstream's response, and returns the news for the other nodes. If the response offers
// used nonces, corrected has errors in their place. Otherwise it is nil.
func (c *Calls) Review(now int64, upstream string, response []byte) (news []wire.ChainNews, corrected []byte) {
	var answers [][]byte
	jsonrpc.Elements(response, func(v []byte) bool { answers = append(answers, v); return true })
	isBatch, hasUsed := answers != nil, false
	if !isBatch {
		answers = [][]byte{response}
	}
	for i, answer := range answers {
		id, result := jsonrpc.At(answer, []string{"id"}), jsonrpc.At(answer, []string{"result"})
		call, found := c.byID[string(id)]
		if !found && (!isBatch || len(result) == hashLength || result == nil) { // A block number is no acceptance.
			call, found = c.byID[""]
		}
		switch {
		case call.sends && accepted.Match(answer):
			news = append(news, c.Chain.ObserveAcceptance(now, wire.Acceptance{Upstream: upstream, Sender: call.sender, Nonce: call.nonce}))
		case found && !call.sends && bytes.HasPrefix(result, []byte(`"0x`)) && len(result) < hashLength: // Ids may repeat.
			if c.Chain.ObservePendingNonce(now, c.Sent, upstream, call.sender, jsonrpc.Quantity(result)) {
				answers[i], hasUsed = fmt.Appendf(nil, usedNonceError, id), true
			}
		}
	}
	switch {
	case !hasUsed:
		return news, nil
	case isBatch:
		return news, fmt.Appendf(nil, "[%s]", bytes.Join(answers, []byte(",")))
	}
	return news, answers[0]
}
