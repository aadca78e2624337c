package signal

import (
	"bytes"
	"encoding/json"
	"regexp"
	"strings"
	"sync"
	"unicode"

	"apiproxy.internal/dataplane/internal/codec/jsonrpc"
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

// errorName is the form of a name such as insufficient_quota, in its quotes.
var errorName = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^"[A-Za-z][\w.-]{0,63}"$`) })

// ErrorNames returns error.code and error.type of a refusal. Each is empty unless it is a short name
// without a secret.
func ErrorNames(a *Answer, hide func([]byte) []byte) (code, kind string) {
	var b body
	b.open(a, nil)
	name := func(member string) string {
		value := jsonrpc.At(b.text, []string{"error", member})
		if !errorName().Match(value) || !bytes.Equal(hide(bytes.Clone(value)), value) {
			return ""
		}
		return string(value[1 : len(value)-1])
	}
	return name("code"), name("type")
}
