package signal

import "apiproxy.internal/dataplane/internal/protocol/jsonrpc"

// IsCallError reports whether the body is a JSON-RPC error for a call, or a batch with one. An
// error without an id may come from anything in front of the application.
func IsCallError(a *Answer) (found bool) {
	var b body
	b.open(a, nil)
	isOther := func(v []byte) bool {
		id := jsonrpc.At(v, []string{"id"})
		found = id != nil && string(id) != "null" && jsonrpc.Code(v) != 200
		return !found
	}
	if isOther(b.text) {
		jsonrpc.Elements(b.text, isOther)
	}
	return found
}

// IsMarkup reports whether the body is a page, not JSON under a wrong media type.
func IsMarkup(a *Answer) bool {
	var b body
	b.open(a, nil)
	return b.plain
}
