// Package http1 parses the parts of HTTP/1.1 messages that the node reads
// itself: field lines of both sides, status lines, what a request's fields say
// about its host and framing, and the bodies of upstream responses (RFC 9110
// §5, RFC 9112). What two parsers could read differently is an error here, so that
// what was checked is what the next hop sees. Requests are held to the letter
// beyond that; of responses what is written oddly and has one reading is repaired.
// Pure: it works on bytes and readers, keeps no state and allocates nothing after
// its buffers have grown.
package http1

import (
	"bytes"
	"errors"
)

// Field is one header field. Both slices point into the parsed block.
type Field struct {
	Name, Value []byte
}

// Errors of the parsers. Each names one fault, so that a log line tells an
// operator what the peer did.
var (
	ErrLineEnd    = errors.New("http1: a start line or header line does not end in CRLF")
	ErrFold       = errors.New("http1: folded header line")
	ErrNoColon    = errors.New("http1: header line without a colon")
	ErrFieldName  = errors.New("http1: header name is empty or not a token")
	ErrFieldValue = errors.New("http1: control byte in a header value")
	ErrTooMany    = errors.New("http1: too many header lines")
)

// MaxFields bounds the lines of one head.
const MaxFields = 256

// ParseFields appends the fields of block to dst, which may hold MaxFields in
// all. The block is a sequence of lines, each ended by CRLF; an empty line ends
// it early. The result points into block.
func ParseFields(dst []Field, block []byte) ([]Field, error) {
	for len(block) > 0 {
		end := bytes.IndexByte(block, '\n')
		if end < 1 || block[end-1] != '\r' {
			return dst, ErrLineEnd
		}
		line := block[:end-1]
		block = block[end+1:]
		if len(line) == 0 {
			break
		}
		f, err := parseField(line)
		if err != nil {
			return dst, err
		}
		if len(dst) >= MaxFields {
			return dst, ErrTooMany
		}
		dst = append(dst, f)
	}
	return dst, nil
}

func parseField(line []byte) (Field, error) {
	if line[0] == ' ' || line[0] == '\t' {
		return Field{}, ErrFold
	}
	colon := bytes.IndexByte(line, ':')
	if colon < 0 {
		return Field{}, ErrNoColon
	}
	name := line[:colon]
	if !IsToken(name) {
		return Field{}, ErrFieldName
	}
	value := trimOWS(line[colon+1:])
	if hasControl(value) {
		return Field{}, ErrFieldValue
	}
	return Field{Name: name, Value: value}, nil
}

// hasControl finds what no field value may hold: a control byte other than the tab (RFC 9110 §5.5). Bytes from 0x80 may pass.
func hasControl(b []byte) bool {
	for _, c := range b {
		if isControl(c) {
			return true
		}
	}
	return false
}

func isControl(c byte) bool { return c < ' ' && c != '\t' || c == 0x7f }

// IsValid reports whether a field has a name and a value that HTTP allows.
func (f Field) IsValid() bool { return IsToken(f.Name) && !hasControl(f.Value) }

// IsToken reports whether b is a token (RFC 9110 §5.6.2).
func IsToken(b []byte) bool {
	for _, c := range b {
		if !tokenByte[c] {
			return false
		}
	}
	return len(b) > 0
}

var tokenByte = func() (t [256]bool) {
	for c := '0'; c <= '9'; c++ {
		t[c] = true
	}
	for c := 'a'; c <= 'z'; c++ {
		t[c], t[c-'a'+'A'] = true, true
	}
	for _, c := range []byte("!#$%&'*+-.^_`|~") {
		t[c] = true
	}
	return t
}()

// EqualFold compares a field name with a lower-case constant. Only ASCII
// letters fold, as in RFC 9110 §5.1.
func EqualFold(name []byte, lower string) bool {
	if len(name) != len(lower) {
		return false
	}
	for i, c := range name {
		if 'A' <= c && c <= 'Z' {
			c += 'a' - 'A'
		}
		if c != lower[i] {
			return false
		}
	}
	return true
}

// Get returns the value of the first field of that lower-case name.
func Get(fields []Field, lower string) ([]byte, bool) {
	for _, f := range fields {
		if EqualFold(f.Name, lower) {
			return f.Value, true
		}
	}
	return nil, false
}

// HasToken reports whether a comma-separated list (Connection, TE, ...) holds
// the lower-case token, in any case.
func HasToken(list []byte, lower string) bool {
	for len(list) > 0 {
		var item []byte
		item, list = NextItem(list)
		if EqualFold(item, lower) {
			return true
		}
	}
	return false
}

// NextItem splits the first element off a comma-separated list.
func NextItem(list []byte) (item, rest []byte) {
	if i := bytes.IndexByte(list, ','); i >= 0 {
		return trimOWS(list[:i]), list[i+1:]
	}
	return trimOWS(list), nil
}

// NamesOthers reports whether f is a Connection field that names other fields, which are then not
// forwarded (RFC 9110 §7.6.1).
func NamesOthers(f Field) bool {
	if !EqualFold(f.Name, "connection") {
		return false
	}
	for list := f.Value; len(list) > 0; {
		var item []byte
		item, list = NextItem(list)
		if len(item) > 0 && !EqualFold(item, "close") && !EqualFold(item, "keep-alive") {
			return true
		}
	}
	return false
}

func trimOWS(b []byte) []byte { return trimEnd(trimStart(b)) }

func trimStart(b []byte) []byte {
	for len(b) > 0 && isBlank(b[0]) {
		b = b[1:]
	}
	return b
}

func trimEnd(b []byte) []byte {
	for len(b) > 0 && isBlank(b[len(b)-1]) {
		b = b[:len(b)-1]
	}
	return b
}

// IsEventStream reports whether the answer with these fields is one that goes on for
// as long as somebody listens.
func IsEventStream(fields []Field) bool {
	value, _ := Get(fields, "content-type")
	const name = "text/event-stream"
	return len(value) >= len(name) && EqualFold(value[:len(name)], name)
}
