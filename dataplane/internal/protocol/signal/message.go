package signal

import (
	"bytes"
	"encoding/json"
	"strings"
	"unicode"

	"apiproxy.internal/dataplane/internal/protocol/jsonrpc"
)

// messagePaths are where providers put the text of an error.
var messagePaths = [][]string{
	{"error", "message"}, {"status", "error_message"}, {"error", "status", "error_message"}, {"errors", "0", "detail"},
	{"error_message"}, {"result"}, {"message"}, {"detail"}, {"error"},
}

// maxMessage bounds a quoted error, in bytes.
const maxMessage = 200

// Message is the provider's reason in a refusal, as one short line; empty if it gives none.
// hide removes secrets, before the text is cut.
func Message(a *Answer, hide func([]byte) []byte) string {
	var b body
	b.open(a, nil)
	text := ""
	if b.plain && !bytes.Contains(b.text, []byte("<")) {
		text = string(b.text)
	}
	for _, path := range messagePaths {
		if json.Unmarshal(jsonrpc.At(b.text, path), &text) == nil && text != "" {
			break
		}
	}
	text = strings.Join(strings.FieldsFunc(string(hide([]byte(text))), func(r rune) bool { return !unicode.IsPrint(r) }), " ")
	return strings.ToValidUTF8(text[:min(len(text), maxMessage)], "")
}
