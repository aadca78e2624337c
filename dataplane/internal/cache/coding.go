package cache

import (
	"bytes"
	"slices"

	"apiproxy.internal/dataplane/internal/codec/http1"
)

var acceptEncoding, gzip, identity = []byte("Accept-Encoding"), []byte("gzip"), []byte("identity")

// AppendPlain appends the fields of a request that asks for a response that the node can read: plain,
// or gzip (RFC 9110 §12.5.3).
func AppendPlain(dst, fields []http1.Field) []http1.Field { return appendAccepting(dst, fields, gzip) }

// AppendReadable is AppendPlain for a response that the caller has to be able to read as it comes.
// fields may begin where dst ends.
func AppendReadable(dst, fields []http1.Field) []http1.Field {
	switch {
	case AcceptsGzip(fields):
		return appendAccepting(dst, fields, gzip)
	case has(fields, "accept-encoding"):
		return appendAccepting(dst, fields, identity)
	}
	return append(dst, fields...)
}

func appendAccepting(dst, fields []http1.Field, coding []byte) []http1.Field {
	for _, f := range fields {
		if !http1.EqualFold(f.Name, "accept-encoding") {
			dst = append(dst, f)
		}
	}
	return append(dst, http1.Field{Name: acceptEncoding, Value: coding})
}

// AcceptsGzip is Accepts for gzip.
func AcceptsGzip(fields []http1.Field) bool { return Accepts(fields, gzip) }

// Accepts reports whether a request names a content coding with a weight above zero.
func Accepts(fields []http1.Field, coding []byte) bool {
	for list := (lists{fields: fields, lower: "accept-encoding"}); ; {
		item, ok := list.next()
		if !ok {
			return false
		}
		name, weight, weighted := bytes.Cut(item, []byte(";"))
		if bytes.EqualFold(trim(name), coding) {
			return !weighted || bytes.ContainsAny(weight, "123456789")
		}
	}
}

// ofOriginalBytes are the fields that do not hold for a rewritten body. Validators still do.
var ofOriginalBytes = []string{"content-encoding", "accept-ranges", "content-md5", "digest", "content-digest", "repr-digest"}

// RewrittenFields changes the fields of a response, in place, for a body that is now another plain text.
func RewrittenFields(fields []http1.Field) []http1.Field {
	return slices.DeleteFunc(fields, func(f http1.Field) bool { return http1.MatchesAny(ofOriginalBytes, f.Name) })
}

// GzipFields is a copy of the fields of a plain response, for its body in gzip.
func GzipFields(plain []http1.Field) []http1.Field {
	fields := RewrittenFields(slices.Clone(plain))
	if !names(fields, "accept-encoding") {
		fields = append(fields, http1.Field{Name: []byte("Vary"), Value: acceptEncoding})
	}
	return append(fields, http1.Field{Name: []byte("Content-Encoding"), Value: gzip})
}
