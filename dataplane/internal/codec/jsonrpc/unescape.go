package jsonrpc

import (
	"bytes"
	"encoding/json/jsontext"
	"slices"
)

// Unescape decodes the inside of a JSON string. It returns written itself if that has no escape or
// is malformed. Otherwise invalid UTF-8 and half a surrogate pair become U+FFFD, as in encoding/json.
func Unescape(written []byte) []byte {
	if bytes.IndexByte(written, '\\') < 0 {
		return written
	}
	quoted := jsontext.Value(slices.Concat([]byte{'"'}, written, []byte{'"'}))
	plain, err := jsontext.AppendUnquote(nil, quoted)
	if err != nil && !quoted.IsValid(jsontext.AllowInvalidUTF8(true)) {
		return written
	}
	return plain
}
