package tracing

import (
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	sdk "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/trace"
	"google.golang.org/protobuf/encoding/protowire"
)

// The messages of OTLP 1.11 (opentelemetry-proto, trace.proto), as far as our spans use
// them. The numbers are those of the fields.

// appendRequest appends an ExportTraceServiceRequest. All spans are of one resource and
// one scope.
func appendRequest(dst []byte, spans []sdk.ReadOnlySpan) []byte {
	if len(spans) == 0 {
		return dst
	}
	return appendMessage(dst, 1, func(dst []byte) []byte { // ResourceSpans
		dst = appendMessage(dst, 1, func(dst []byte) []byte { return appendAttributes(dst, 1, spans[0].Resource().Attributes()) })
		return appendMessage(dst, 2, func(dst []byte) []byte { // ScopeSpans
			dst = appendMessage(dst, 1, func(dst []byte) []byte { return appendString(dst, 1, spans[0].InstrumentationScope().Name) })
			for _, s := range spans {
				dst = appendMessage(dst, 2, func(dst []byte) []byte { return appendSpan(dst, s) })
			}
			return dst
		})
	})
}

// The bits of a span's flags beside those of W3C.
const (
	knowsRemote = 1 << 8
	isRemote    = 1 << 9
)

func appendSpan(dst []byte, s sdk.ReadOnlySpan) []byte {
	id, parent := s.SpanContext(), s.Parent()
	traceID, spanID, parentID := id.TraceID(), id.SpanID(), parent.SpanID()
	dst = appendBytes(dst, 1, traceID[:])
	dst = appendBytes(dst, 2, spanID[:])
	flags := uint32(id.TraceFlags()) | knowsRemote
	if parent.SpanID().IsValid() {
		dst = appendBytes(dst, 4, parentID[:])
		if parent.IsRemote() {
			flags |= isRemote
		}
	}
	dst = appendString(dst, 5, s.Name())
	dst = appendNumber(dst, 6, uint64(kinds[s.SpanKind()]))
	dst = appendTime(dst, 7, s.StartTime())
	dst = appendTime(dst, 8, s.EndTime())
	dst = appendAttributes(dst, 9, s.Attributes())
	for _, e := range s.Events() {
		dst = appendMessage(dst, 11, func(dst []byte) []byte {
			return appendAttributes(appendString(appendTime(dst, 1, e.Time), 2, e.Name), 3, e.Attributes)
		})
	}
	if s.Status().Code == codes.Error {
		dst = appendMessage(dst, 15, func(dst []byte) []byte { return appendNumber(dst, 3, statusError) })
	}
	return protowire.AppendFixed32(protowire.AppendTag(dst, 16, protowire.Fixed32Type), flags)
}

const statusError = 2

var kinds = map[trace.SpanKind]int{trace.SpanKindInternal: 1, trace.SpanKindServer: 2, trace.SpanKindClient: 3}

// appendAttributes appends a KeyValue for each. Others than texts, numbers and truths are
// written as text.
func appendAttributes(dst []byte, field protowire.Number, list []attribute.KeyValue) []byte {
	for _, a := range list {
		dst = appendMessage(dst, field, func(dst []byte) []byte {
			return appendMessage(appendString(dst, 1, string(a.Key)), 2, func(dst []byte) []byte {
				switch a.Value.Type() {
				case attribute.BOOL:
					return appendNumber(dst, 2, protowire.EncodeBool(a.Value.AsBool()))
				case attribute.INT64:
					return appendNumber(dst, 3, uint64(a.Value.AsInt64()))
				}
				return appendString(dst, 1, a.Value.Emit())
			})
		})
	}
	return dst
}

// appendMessage appends a message within another. Its length comes first, so its content
// is moved behind that.
func appendMessage(dst []byte, field protowire.Number, content func([]byte) []byte) []byte {
	dst = protowire.AppendTag(dst, field, protowire.BytesType)
	start := len(dst)
	dst = content(dst)
	size := len(dst) - start
	var length [10]byte
	n := len(protowire.AppendVarint(length[:0], uint64(size)))
	dst = append(dst, length[:n]...)
	copy(dst[start+n:], dst[start:start+size])
	copy(dst[start:], length[:n])
	return dst
}

func appendBytes(dst []byte, field protowire.Number, b []byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(dst, field, protowire.BytesType), b)
}

func appendString(dst []byte, field protowire.Number, s string) []byte {
	return protowire.AppendString(protowire.AppendTag(dst, field, protowire.BytesType), s)
}

func appendNumber(dst []byte, field protowire.Number, n uint64) []byte {
	return protowire.AppendVarint(protowire.AppendTag(dst, field, protowire.VarintType), n)
}

func appendTime(dst []byte, field protowire.Number, t time.Time) []byte {
	return protowire.AppendFixed64(protowire.AppendTag(dst, field, protowire.Fixed64Type), uint64(t.UnixNano()))
}

// rejectedSpans reads how many spans the collector did not take, out of an
// ExportTraceServiceResponse: the number 1 of its message 1.
func rejectedSpans(answer []byte) int {
	partial := find(answer, 1, protowire.BytesType)
	message, n := protowire.ConsumeBytes(partial)
	if n < 0 {
		return 0
	}
	rejected, n := protowire.ConsumeVarint(find(message, 1, protowire.VarintType))
	if n < 0 {
		return 0
	}
	return int(min(rejected, maxWaiting))
}

// find returns what begins with the value of a field; nothing if there is none.
func find(message []byte, field protowire.Number, kind protowire.Type) []byte {
	for len(message) > 0 {
		number, wire, n := protowire.ConsumeTag(message)
		if n < 0 {
			return nil
		}
		message = message[n:]
		if number == field && wire == kind {
			return message
		}
		if n = protowire.ConsumeFieldValue(number, wire, message); n < 0 {
			return nil
		}
		message = message[n:]
	}
	return nil
}
