package jsonrpc

import (
	"bytes"
	"fmt"
	"hash/fnv"
	"slices"
)

// usedNonceErrors are parts of the messages with which go-ethereum, Besu, Erigon, Reth, Nethermind and
// development nodes refuse a transaction whose nonce a mined one has used.
var usedNonceErrors = []string{"nonce too low", "nonce is too low", "nonce_too_low", "oldnonce", "nonce has already been used"}

// NonceOf returns the digest of the address whose nonce at "latest" the call reads; 0 for other calls.
func (c *Call) NonceOf() uint64 { return c.nonceAt(latest) }

// PendingNonceOf is NonceOf for the nonce at "pending".
func (c *Call) PendingNonceOf() uint64 { return c.nonceAt([]byte(`"pending"`)) }

// SenderOf returns the digest by which PendingNonceOf names an address; 0 for nil.
func SenderOf(address []byte) uint64 { return digest(fmt.Appendf(nil, `"0x%x"`, address)) }

func (c *Call) nonceAt(tag []byte) uint64 {
	if string(c.Method) != "eth_getTransactionCount" || !bytes.Equal(parameter(c.Params, 2), tag) {
		return 0
	}
	return digest(parameter(c.Params, 1))
}

// MayShowNonce reports whether the response can show that a transaction is mined, without naming its block.
func (c *Call) MayShowNonce() bool { return c.NonceOf() != 0 || c.sendsTransaction() }

// HasUsedNonce reports whether the call has sent a transaction, and the response says that its nonce is used.
func (c *Call) HasUsedNonce(a *Answer) bool {
	if a.Result != nil || !c.sendsTransaction() {
		return false
	}
	failure := bytes.ToLower(lookup(a.Raw, "error"))
	return slices.ContainsFunc(usedNonceErrors, func(part string) bool { return bytes.Contains(failure, []byte(part)) })
}

// SignedTransaction returns a digest of the transaction that the call sends; 0 if the upstream may choose its nonce.
func (c *Call) SignedTransaction() uint64 {
	if !bytes.HasPrefix(c.Method, []byte("eth_sendRawTransaction")) {
		return 0
	}
	sum := fnv.New64a()
	_, _ = sum.Write(c.Params) // It cannot fail.
	return sum.Sum64()
}

func (c *Call) sendsTransaction() bool { return bytes.HasPrefix(c.Method, []byte("eth_send")) }

// ReadsReceipt reports whether the Evidence of the result is the block of one transaction.
func (c *Call) ReadsReceipt() bool {
	s := shapes[string(c.Method)]
	return s == placed || s == operation
}
