package cache

import (
	"encoding/binary"

	"apiproxy.internal/dataplane/internal/codec/http1"
	"apiproxy.internal/dataplane/internal/outcome"
)

// Adopt makes the head of an answer that another node has stored one of this node, by
// whose clock it was stored at that instant. It changes head and reports false if
// AppendHead cannot have written it for an answer that may be stored, with fields that
// pass: then nothing of it may be used.
func Adopt(head []byte, stored int64, passes func(name []byte) bool) bool {
	m, block, ok := ParseHead(head)
	if !ok || m.Status < 200 || m.Status > 599 || outcome.StatusOf(m.Status).Store == outcome.NeverStored {
		return false
	}
	for _, span := range [...]int64{m.InitialAge, m.Lifetime, m.WhileRevalidate, m.IfError} {
		if span < absent || span > maxSpan {
			return false
		}
	}
	var buf [32]http1.Field
	fields, length := StoredFields(buf[:0], block), 0
	for _, f := range fields {
		length += fieldSizes + len(f.Name) + len(f.Value)
		if !f.IsValid() || !passes(f.Name) {
			return false
		}
	}
	if length != len(block) || len(fields) > http1.MaxFields {
		return false
	}
	binary.LittleEndian.PutUint64(head[4:], uint64(stored))
	return true
}

// maxSpan bounds the spans of a Meta, in nanoseconds: each is a sum of two of which
// maxDelta bounds each.
const maxSpan = 4 * second * maxDelta
