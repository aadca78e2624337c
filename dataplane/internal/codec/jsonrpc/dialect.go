package jsonrpc

import (
	"bytes"
	"regexp"
)

// A Dialect is a family of blockchains whose nodes have the same methods.
type Dialect uint8

// These are the dialects whose heads the proxy can request.
const (
	NoDialect Dialect = iota
	Ethereum
	Solana
)

// Dialect is NoDialect for a method that is not known to belong to one.
func (c *Call) Dialect() Dialect {
	switch {
	case c.IsEthereum():
		return Ethereum
	case bytes.IndexByte(c.Method, '_') < 0 && isRead(c.Method): // Of the known reads, only Solana's have no namespace.
		return Solana
	}
	return NoDialect
}

// FirstBlock is where the logs, receipts or traces of a call begin, if it names that block.
func (c *Call) FirstBlock() (number uint64, ok bool) {
	from := parameter(c.Params, 1)
	switch string(c.Method) {
	case "eth_getBlockReceipts":
	case "eth_getLogs", "trace_filter":
		from = present(from, "fromBlock")
	default:
		return 0, false
	}
	if string(from) == `"earliest"` {
		return 0, true
	}
	return quantity(from)
}

// unknownMethod matches the messages with which servers refuse a method under another code than -32601.
var unknownMethod = regexp.MustCompile(`(?i)method.*\b(not (found|supported|available|allowed)|does not exist)|(unsupported|unknown|invalid).*method`)

// LacksMethod reports whether the response to a call says that the server does not have its method.
func LacksMethod(response []byte) bool {
	code := Code(response)
	return code == -32601 || code == -32602 || code == -32004 || unknownMethod.Match(At(response, []string{"error", "message"}))
}
