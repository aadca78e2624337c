package signal

import (
	"bytes"
	"slices"
	"strings"

	"apiproxy.internal/dataplane/internal/codec/jsonrpc"
	"apiproxy.internal/shared/config"
)

// clause is a config.Condition, compiled.
type clause struct {
	status             int // 0 = any
	header, json, text *condition
	path               *condition // of the request
}

func (c clause) readsBody() bool { return c.json != nil || c.text != nil }

func (m *Matcher) compile(conditions []config.Condition) (all []clause) {
	for _, c := range conditions {
		one := clause{c.Status, compileAt(c.Header), compileAt(c.JSON), compileText(c.Text), compileText(c.Path)}
		all = append(all, one)
		if one.json == nil {
			continue
		}
		mark := []byte(`"` + one.json.path[0] + `"`)
		if !slices.ContainsFunc(m.marks, func(known []byte) bool { return bytes.Equal(known, mark) }) {
			m.marks = append(m.marks, mark)
		}
	}
	return all
}

func (m *Matcher) holds(s *Signal, a *Answer, b *body) bool {
	for _, c := range s.all {
		if !m.fits(c, a, b, &a.Asked) {
			return false
		}
	}
	for _, c := range s.unless {
		if m.fits(c, a, b, nothing) { // an echo may excuse a response, but never accuse
			return false
		}
	}
	return !slices.ContainsFunc(s.all, func(c clause) bool { return c.json != nil }) || !isExecutionError(b.text)
}

func (m *Matcher) fits(c clause, a *Answer, b *body, asked *Asked) bool {
	if (c.status != 0 && c.status != a.Status) || (c.header != nil && !c.header.fitsField(a)) {
		return false
	}
	if c.path != nil && !c.path.fits(a.Asked.Path, nothing) {
		return false
	}
	if c.readsBody() && !b.read {
		b.open(a, m.marks)
	}
	return (c.json == nil || (b.marked && c.json.fitsJSON(b.text, asked))) && (c.text == nil || (b.plain && c.text.fits(b.text, asked)))
}

// executionWords mark the messages in which chain nodes quote a contract.
var executionWords = []string{"revert", "vm exception", "execution error", "execution failed", "simulation failed", "contract error"}

// isExecutionError reports whether a response is a JSON-RPC error whose text a contract has
// written. Anybody can deploy one that says what a provider would.
func isExecutionError(response []byte) bool {
	if jsonrpc.At(response, []string{"code"}) != nil && jsonrpc.Code(response) == 200 {
		response = jsonrpc.OtherErrorForm(response)
	}
	switch code := jsonrpc.Code(response); {
	case code == 3, code == -32015: // go-ethereum; Nethermind and Parity
		return true
	case code == -32500, code == -32501, code == -32521: // ERC-4337: the account or paymaster has rejected it
		return true
	case code >= 200: // no JSON-RPC error, or an HTTP status as its code
		return false
	}
	message := strings.ToLower(string(jsonrpc.At(response, []string{"error", "message"})))
	return slices.ContainsFunc(executionWords, func(word string) bool { return strings.Contains(message, word) })
}
