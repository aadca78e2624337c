package transport

import (
	"bytes"
	"slices"

	"apiproxy.internal/dataplane/internal/cache"
	"apiproxy.internal/dataplane/internal/codec/http1"
	"apiproxy.internal/dataplane/internal/metering/signal"
)

// searchableFields returns the fields of a request whose response the node can search for a key. They
// accept no coding that the node cannot undo, and ask for no range of bytes, which could cut the key.
func searchableFields(fields []http1.Field) []http1.Field {
	if slices.ContainsFunc(fields, acceptsUnknownCoding) {
		fields = cache.AppendReadable(nil, fields)
	}
	if slices.ContainsFunc(fields, isByteRange) {
		fields = slices.DeleteFunc(slices.Clone(fields), func(f http1.Field) bool {
			return isByteRange(f) || http1.EqualFold(f.Name, "if-range")
		})
	}
	return fields
}

func acceptsUnknownCoding(f http1.Field) bool {
	if !http1.EqualFold(f.Name, "accept-encoding") {
		return false
	}
	for item := range bytes.SplitSeq(f.Value, []byte(",")) {
		coding, _, _ := bytes.Cut(item, []byte(";"))
		coding = bytes.TrimSpace(coding)
		if !http1.EqualFold(coding, "identity") && !signal.CanDecode(coding) {
			return true
		}
	}
	return false
}

// isByteRange is false for other units, with which some APIs select the rows of a page.
func isByteRange(f http1.Field) bool {
	return http1.EqualFold(f.Name, "range") && bytes.Contains(bytes.ToLower(f.Value), []byte("bytes"))
}
