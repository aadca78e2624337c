package metering

import (
	"bytes"

	"apiproxy.internal/dataplane/internal/codec/jsonrpc"
)

// traceWord is in debug_traceCall, trace_block, arbtrace_filter, starknet_traceTransaction and so on.
var traceWord = []byte("trace")

// HasTrace reports whether a JSON-RPC call of the request traces an execution, which can take minutes.
func (q *Request) HasTrace() bool {
	return q.Calls && bytes.Contains(q.Body, traceWord) && callsTrace(q.Body)
}

func callsTrace(body []byte) bool {
	var names jsonrpc.Names
	for {
		method, rest, found := names.Next(body)
		if !found || bytes.Contains(method, traceWord) {
			return found
		}
		body = rest
	}
}
