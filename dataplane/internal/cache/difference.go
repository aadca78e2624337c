package cache

import (
	"bytes"

	"apiproxy.internal/dataplane/internal/codec/http1"
	"apiproxy.internal/dataplane/internal/outcome"
)

// Difference is what keeps a request from a response that is stored for the same resource.
type Difference struct {
	Reason outcome.PaidReason
	Header []byte // with PaidHeader: its name, which points into the request's fields
	Fields int    // how many of the request's fields differ
}

// maxCompared bounds the fields of a key that Compare reads, because its work is quadratic.
const maxCompared = 16

// Compare explains why an entry does not match; key and n are those of the request. It reports false
// if the entry is for another method, or is selected by Vary alone.
func (k *Key) Compare(entry, key []byte, n int) (Difference, bool) {
	stored, isComparable := bytes.CutPrefix(entry, key[:n+2])
	own := key[n+2:]
	if !isComparable || key[n+1] != allFields || max(bytes.Count(own, []byte{0}), bytes.Count(stored, []byte{0})) > maxCompared {
		return Difference{}, false
	}
	variant := Difference{Reason: outcome.PaidVariant, Fields: len(k.Fields) + 1} // Any avoidable difference is closer.
	if lacksName(own, stored) || lacksName(stored, own) {
		return variant, true // A header that only some requests have is usually a switch, as for a test network.
	}
	d := Difference{Reason: outcome.PaidSpelling}
	for field, rest := cutField(own); len(field) > 0; field, rest = cutField(rest) {
		name := fieldName(field)
		switch {
		case hasField(stored, field):
			continue
		case k.isIntended(name, entry):
			return variant, true
		case !isNegotiation(name):
			d.Reason, d.Header = outcome.PaidHeader, k.spelled(name)
		}
		d.Fields++
	}
	if d.Reason == outcome.PaidSpelling && k.Normalize {
		return variant, true
	}
	return d, true
}

// lacksName reports whether others have a header that fields do not, apart from those of negotiation.
func lacksName(fields, others []byte) bool {
	for field, rest := cutField(others); len(field) > 0; field, rest = cutField(rest) {
		name := fieldName(field)
		if !isNegotiation(name) && !inVariant(fields, name) {
			return true
		}
	}
	return false
}

// isIntended reports whether the operator or the entry's Vary says that a field changes the response.
func (k *Key) isIntended(name, entry []byte) bool {
	if k.Names != nil && http1.MatchesAny(k.Names.add, name) {
		return true
	}
	if isNegotiation(name) {
		return k.Normalize
	}
	variant := entry[bytes.LastIndex(entry, []byte{0, 0})+2:]
	return inVariant(variant, name)
}

// isNegotiation reports whether normalizing is the remedy for a field, because ignoring it is unsafe.
func isNegotiation(name []byte) bool { return hasLibraryDefault(name) || isLoose(name) }

// spelled is a name as the request has it.
func (k *Key) spelled(name []byte) []byte {
	for _, f := range k.Fields {
		if bytes.EqualFold(f.Name, name) {
			return f.Name
		}
	}
	return nil
}

// cutField takes the first field off those of a key. It is empty at their end.
func cutField(fields []byte) (field, rest []byte) {
	field, rest, _ = bytes.Cut(fields, []byte{0})
	return field, rest
}

func fieldName(field []byte) []byte {
	name, _, _ := bytes.Cut(field, []byte{':'})
	return name
}

func hasField(fields, wanted []byte) bool {
	for field, rest := cutField(fields); len(field) > 0; field, rest = cutField(rest) {
		if bytes.Equal(field, wanted) {
			return true
		}
	}
	return false
}
