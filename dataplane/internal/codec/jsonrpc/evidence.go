package jsonrpc

import (
	"bytes"
	"unicode"
)

// Evidence is the highest block that a result names. Hashes are digests; 0 = not named.
type Evidence struct {
	Number, Hash, Parent uint64
	// Timestamp is that of a header, in seconds since 1970; 0 = none.
	Timestamp int64
	// Provisional marks a preconfirmation, or a log that was removed.
	Provisional bool
	// Removed marks a log whose block has left the chain.
	Removed bool
}

// shape is the form of a result that names a block.
type shape uint8

const (
	noBlock     shape = iota
	blockNumber       // a quantity
	header            // a block, with or without its transactions
	placed            // a transaction, receipt or log
	placedList        // a list of those in the order of their blocks, perhaps inside an object
	changes           // a list of logs, or of hashes
	operation         // the receipt of a user operation (ERC-4337)
)

// shapes has only results that the chain dictates, so that no caller can make a block up.
var shapes = map[string]shape{
	"eth_blockNumber": blockNumber,

	"eth_getBlockByHash":         header,
	"eth_getBlockByNumber":       header,
	"eth_getHeaderByHash":        header,
	"eth_getHeaderByNumber":      header,
	"erigon_getBlockByTimestamp": header,

	"eth_getTransactionByBlockHashAndIndex":   placed,
	"eth_getTransactionByBlockNumberAndIndex": placed,
	"eth_getTransactionByHash":                placed,
	"eth_getTransactionBySenderAndNonce":      placed,
	"eth_getTransactionReceipt":               placed,
	"eth_getUserOperationByHash":              placed,
	"eth_sendRawTransactionSync":              placed,
	"eth_sendTransactionSync":                 placed,
	"realtime_sendRawTransaction":             placed,

	"alchemy_getTransactionReceipts":    placedList,
	"eth_getBlockReceipts":              placedList,
	"eth_getFilterLogs":                 placedList,
	"eth_getLogs":                       placedList,
	"eth_getTransactionReceiptsByBlock": placedList,
	"parity_getBlockReceipts":           placedList,
	"wallet_getCallsStatus":             placedList,

	"eth_getFilterChanges":        changes,
	"eth_getUserOperationReceipt": operation,
}

// NamesBlock reports whether the result of the call may have Evidence.
func (c *Call) NamesBlock() bool { return shapes[string(c.Method)] != noBlock }

// Evidence reads the result of a call.
func (c *Call) Evidence(result []byte) Evidence { return shapes[string(c.Method)].evidence(result) }

func (s shape) evidence(result []byte) Evidence {
	switch s {
	case blockNumber:
		number, _ := quantity(result)
		return Evidence{Number: number}
	case header:
		return Header(result)
	case placed:
		return evidence(At(result, []string{"blockNumber"}), At(result, []string{"blockHash"}))
	case operation:
		return placed.evidence(lookup(result, "receipt"))
	case changes:
		if At(result, []string{"0"}) != nil {
			return lastHash(result)
		}
		return placedList.evidence(result)
	case placedList:
		// A search that begins with a rare letter is many times faster, and usually finds nothing.
		if bytes.Contains(result, []byte("ue")) && bytes.Contains(result, []byte(`"removed":true`)) {
			return Evidence{Provisional: true, Removed: true}
		}
		return evidence(last(result, `"blockNumber"`), last(result, `"blockHash"`))
	case noBlock:
	}
	return Evidence{}
}

// maxNewBlocks tells the hashes of a block filter from those of pending transactions, which come in
// longer lists.
const maxNewBlocks = 8

// lastHash reads the changes of a block filter, which names blocks without their numbers.
func lastHash(list []byte) (e Evidence) {
	if parameter(list, maxNewBlocks+1) != nil {
		return e
	}
	Elements(list, func(hash []byte) bool {
		e.Hash = digest(hash)
		return true
	})
	return e
}

// Pushed reads a notification of eth_subscribe: a head, a log, a transaction or receipts. The digest
// is that of the transaction which a log names; 0 if there is none.
func Pushed(message []byte) (e Evidence, transaction uint64) {
	switch {
	case !bytes.Contains(message, []byte(`"eth_subscription"`)):
		return e, 0
	case containsName(message, `"parent`, `Hash"`):
		return Header(lookup(lookup(bytes.TrimSpace(message), "params"), "result")), 0
	case !containsName(message, `"block`, `Number"`):
		return e, 0
	}
	if at := bytes.Index(message, transactionHash); at >= 0 {
		transaction = digest(memberValue(message[at:]))
	}
	return placedList.evidence(message), transaction
}

// containsName reports whether text contains prefix+suffix. It searches for the suffix, whose capital
// letter is rare among quotes and hexadecimal digits, because that is several times faster.
func containsName(text []byte, prefix, suffix string) bool {
	for from := 0; ; {
		at := bytes.Index(text[from:], []byte(suffix))
		if at < 0 {
			return false
		}
		if bytes.HasSuffix(text[:from+at], []byte(prefix)) {
			return true
		}
		from += at + 1
	}
}

// Header reads a result that is a block.
func Header(result []byte) Evidence {
	e := evidence(At(result, []string{"number"}), At(result, []string{"hash"}))
	if e.Hash != 0 {
		e.Parent = digest(At(result, []string{"parentHash"}))
		timestamp, _ := quantity(At(result, []string{"timestamp"}))
		e.Timestamp = int64(timestamp)
	}
	return e
}

// BlockHash is the hash of a result that is a block; empty if it has none of 32 bytes.
func BlockHash(result []byte) string {
	hash := At(result, []string{"hash"})
	if len(hash) != hashLength || !isHex(hash) {
		return ""
	}
	return string(inner(hash))
}

// Digest is that of a hash as BlockHash returns it; 0 for any other text.
func Digest(hash string) uint64 {
	quoted := []byte(`"` + hash + `"`)
	if len(quoted) != hashLength || !isHex(quoted) {
		return 0
	}
	return digest(quoted)
}

// Quantity reads a result that is a number; 0 if it is none.
func Quantity(result []byte) uint64 {
	n, _ := quantity(result)
	return n
}

// Transactions returns the digests of the transactions in a block, or in receipts and logs.
func Transactions(result []byte) (digests []uint64) {
	Elements(lookup(result, "transactions"), func(v []byte) bool {
		if v[0] == '{' {
			v = At(v, []string{"hash"})
		}
		digests = append(digests, digest(v))
		return true
	})
	for rest := result; ; {
		at := bytes.Index(rest, transactionHash)
		if at < 0 {
			return digests
		}
		digests = append(digests, digest(memberValue(rest[at:])))
		rest = rest[at+len(transactionHash):]
	}
}

var transactionHash = []byte(`"transactionHash"`)

func evidence(number, hash []byte) (e Evidence) {
	e.Hash = digest(hash)
	if hash != nil && e.Hash == 0 {
		return Evidence{Provisional: true}
	}
	e.Number, _ = quantity(number)
	return e
}

// last is the value of the last member of that name in a list of logs or receipts, which hold no
// free text. The name has a capital letter.
func last(list []byte, quoted string) []byte {
	// The member is usually near the end.
	const near = 4 << 10
	needle, tail := []byte(quoted), list[max(len(list)-near, 0):]
	if at := bytes.LastIndex(tail, needle); at >= 0 {
		return memberValue(tail[at:])
	}
	// A long search is many times faster forwards, and for a capital letter, because those are rare.
	capital := bytes.IndexFunc(needle, unicode.IsUpper)
	var found []byte
	for from := capital; from < len(list); from++ {
		next := bytes.IndexByte(list[from:], needle[capital])
		if next < 0 {
			break
		}
		from += next
		if bytes.HasPrefix(list[from-capital:], needle) {
			found = list[from-capital:]
		}
	}
	return memberValue(found)
}

// memberValue is the scalar value of the member that the text begins with.
func memberValue(text []byte) []byte {
	n, err := name(text)
	if err != nil {
		return nil
	}
	return At(text[n:], nil)
}
