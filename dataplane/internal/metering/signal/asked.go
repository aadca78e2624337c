package signal

import (
	"bytes"
	"strconv"
	"unicode/utf8"

	"apiproxy.internal/dataplane/internal/codec/glob"
	"apiproxy.internal/dataplane/internal/codec/http1"
)

// Asked is the request that was answered, as far as it is known.
type Asked struct {
	Path, Query []byte
	Fields      []http1.Field
	Body        []byte // as it was sent; of a long one the beginning at most
}

var nothing = &Asked{}

// has reports whether the words of a pattern may have come from the request: all of them
// stand in it, whichever way it is encoded. The pattern "*" has no words to echo.
func (a *Asked) has(words glob.Pattern) bool {
	if a == nothing || words == nil {
		return false
	}
	for _, w := range words {
		if len(w) > 0 && !a.says(fold(w)) {
			return false
		}
	}
	return true
}

func (a *Asked) says(word []byte) bool {
	body := a.Body
	if coding, coded := http1.Get(a.Fields, "content-encoding"); coded {
		body = Decode(coding, body, maxPlain)
	}
	if contains(a.Path, word) || contains(a.Query, word) || contains(body, word) {
		return true
	}
	for _, f := range a.Fields {
		if contains(f.Name, word) || contains(f.Value, word) {
			return true
		}
	}
	return false
}

// layers is how often a text may be encoded within another.
const layers = 3

func contains(text, word []byte) bool {
	for range layers {
		if bytes.Contains(fold(text), word) {
			return true
		}
		decoded := unescape(nil, text)
		if len(decoded) == len(text) {
			return false
		}
		text = decoded
	}
	return bytes.Contains(fold(text), word)
}

// fold makes forms of the same words equal: letters of both cases, and the two ways to
// write a blank in a query.
func fold(text []byte) []byte {
	return bytes.ReplaceAll(bytes.ToLower(text), []byte{'+'}, []byte{' '})
}

// unescape appends a text with the escapes of JSON and of URLs resolved. What is no escape
// stays as it is.
func unescape(dst, text []byte) []byte {
	for len(text) > 0 {
		n := 1
		switch c := text[0]; {
		case c == '%' && len(text) > 2 && isHex(text[1:3]):
			dst, n = append(dst, byte(hex(text[1:3]))), 3
		case c == '\\' && len(text) > 5 && text[1] == 'u' && isHex(text[2:6]):
			dst, n = utf8.AppendRune(dst, rune(hex(text[2:6]))), 6
		case c == '\\' && len(text) > 1:
			dst, n = append(dst, escaped(text[1])), 2
		default:
			dst = append(dst, c)
		}
		text = text[n:]
	}
	return dst
}

func escaped(c byte) byte {
	switch c {
	case 'n', 'r', 't', 'b', 'f':
		return ' '
	}
	return c
}

func isHex(digits []byte) bool {
	_, err := strconv.ParseUint(string(digits), 16, 32)
	return err == nil
}

func hex(digits []byte) uint64 {
	n, _ := strconv.ParseUint(string(digits), 16, 32)
	return n
}
