package signal

import (
	"bytes"

	"apiproxy.internal/dataplane/internal/codec/http1"
	"apiproxy.internal/dataplane/internal/codec/jsonrpc"
)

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

// MayBePage reports whether the body begins with a tag, or is not whole and shows nothing else.
func MayBePage(a *Answer, whole bool) bool {
	var b body
	b.open(a, nil)
	start := bytes.TrimLeft(b.text, "\ufeff \t\r\n")
	if len(start) == 0 {
		return !whole || (b.text == nil && len(a.Body) > 0)
	}
	return start[0] == '<'
}

const internalError = -32603

// IsInternalError reports whether each call has got JSON-RPC's internal error, and none of them says that
// a contract was executed. A gateway's bare text without an id counts too. It reads only the beginning of a result.
func IsInternalError(a *Answer) (all bool) {
	if _, coded := http1.Get(a.Fields, "content-encoding"); coded && len(a.Body) > maxLoneError {
		return false
	}
	var b body
	b.open(a, nil)
	if !bytes.Contains(b.text[:min(len(b.text), maxLoneError)], []byte(`"error"`)) {
		return false
	}
	isInternal := func(v []byte) bool {
		isBare := bytes.HasPrefix(jsonrpc.At(v, []string{"error"}), []byte(`"`)) && jsonrpc.At(v, []string{"id"}) == nil
		all = (isBare || jsonrpc.Code(v) == internalError) && !isExecutionError(v) && !jsonrpc.SaysExecuted(v)
		return all
	}
	if !isInternal(b.text) {
		jsonrpc.Elements(b.text, isInternal)
	}
	return all
}
