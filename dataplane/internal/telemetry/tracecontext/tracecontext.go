// Package tracecontext reads and writes the trace context of W3C
// (https://www.w3.org/TR/trace-context-1/): which trace a request belongs to, and
// which span of it has caused the request. Pure.
package tracecontext

import (
	"encoding/binary"
	"encoding/hex"

	"apiproxy.internal/dataplane/internal/codec/http1"
)

// Context names one span of a trace. The zero value is none.
type Context struct {
	TraceID [16]byte
	SpanID  [8]byte
	Sampled bool // whoever made the span has recorded it
}

// IsValid reports whether c names a span.
func (c *Context) IsValid() bool { return c.TraceID != [16]byte{} }

// Begin is the first span of a new trace, made of random numbers.
func Begin(high, low, span uint64) (c Context) {
	binary.BigEndian.PutUint64(c.TraceID[:8], high)
	binary.BigEndian.PutUint64(c.TraceID[8:], low|1) // zeros are no id
	return c.Next(span)
}

// Next is another span of the same trace, with a random number as its id.
func (c Context) Next(span uint64) Context {
	binary.BigEndian.PutUint64(c.SpanID[:], max(span, 1))
	return c
}

// Child is the n-th span, from 1 on, that c has caused. The ids of children follow from
// that of c, so that nobody has to keep them.
func (c Context) Child(n int) Context {
	return c.Next(binary.BigEndian.Uint64(c.SpanID[:]) + uint64(n))
}

const name = "traceparent"

// Read finds the span that has caused the request. Without a traceparent, or with one that
// must be ignored because it is malformed or there twice, there is none.
func Read(fields []http1.Field) (c Context, ok bool) {
	seen := false
	for _, f := range fields {
		if len(f.Name) != len(name) || !http1.EqualFold(f.Name, name) { // most requests have none
			continue
		}
		if seen {
			return Context{}, false
		}
		seen = true
		c = Parse(f.Value)
	}
	return c, seen && c.IsValid()
}

// The form of a traceparent: version, trace, span and flags as 2, 32, 16 and 2 digits.
const (
	length  = 55
	traceAt = 3
	spanAt  = 36
	flagsAt = 53
	sampled = 1 // of the flags
)

// Parse reads the value of a traceparent. Later versions may have more behind the flags.
func Parse(text []byte) (c Context) {
	if len(text) < length || text[traceAt-1] != '-' || text[spanAt-1] != '-' || text[flagsAt-1] != '-' {
		return Context{}
	}
	var version, flags [1]byte
	ok := decode(version[:], text[:traceAt-1]) && decode(c.TraceID[:], text[traceAt:spanAt-1]) &&
		decode(c.SpanID[:], text[spanAt:flagsAt-1]) && decode(flags[:], text[flagsAt:length])
	switch {
	case !ok, version[0] == 0xff, c.TraceID == [16]byte{}, c.SpanID == [8]byte{},
		len(text) > length && (version[0] == 0 || text[length] != '-'):
		return Context{}
	}
	c.Sampled = flags[0]&sampled != 0
	return c
}

// decode reads hexadecimal digits, which must be lower case.
func decode(dst, digits []byte) bool {
	for _, d := range digits {
		if 'A' <= d && d <= 'F' {
			return false
		}
	}
	_, err := hex.Decode(dst, digits)
	return err == nil
}

// AppendTraceID appends the id of the trace as 32 digits, or nothing if there is none.
func (c Context) AppendTraceID(dst []byte) []byte {
	if !c.IsValid() {
		return dst
	}
	return hex.AppendEncode(dst, c.TraceID[:])
}

// Append appends the value of a traceparent for what c causes.
func (c Context) Append(dst []byte) []byte {
	dst = append(dst, "00-"...)
	dst = hex.AppendEncode(dst, c.TraceID[:])
	dst = append(dst, '-')
	dst = hex.AppendEncode(dst, c.SpanID[:])
	if c.Sampled {
		return append(dst, "-01"...)
	}
	return append(dst, "-00"...)
}
