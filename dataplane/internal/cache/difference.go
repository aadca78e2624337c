package cache

import (
	"bytes"

	"apiproxy.internal/dataplane/internal/http1"
	"apiproxy.internal/dataplane/internal/outcome"
)

// Difference is what keeps a request from a response that is stored for the same resource.
type Difference struct {
	Reason outcome.PaidReason
	Header []byte // with PaidHeader: its name, which points into the request's fields
	Fields int    // how many of the request's fields differ
}

// maxCompared bounds the work of Compare, in bytes of a key's fields.
const maxCompared = 2 << 10

// Compare explains why an entry does not match; key and n are those of the request. It reports false
// if the entry is for another method, or is selected by Vary alone.
func (k *Key) Compare(entry, key []byte, n int) (Difference, bool) {
	stored, isComparable := bytes.CutPrefix(entry, key[:n+2])
	own := key[n+2:]
	if !isComparable || key[n+1] != allFields || max(len(own), len(stored)) > maxCompared {
		return Difference{}, false
	}
	var d Difference
	var unexpected, intended bool
	for field, rest := cutField(own); len(field) > 0; field, rest = cutField(rest) {
		if hasField(stored, field) {
			continue
		}
		d.Fields++
		name := fieldName(field)
		switch {
		case k.isIntended(name, entry):
			intended = true
		case !isNegotiation(name):
			d.Header = k.spelled(name)
		}
	}
	for field, rest := cutField(stored); len(field) > 0; field, rest = cutField(rest) {
		unexpected = unexpected || !isNegotiation(fieldName(field)) && !hasField(own, field)
	}
	switch {
	case d.Header != nil && !intended:
		d.Reason = outcome.PaidHeader
	case intended, unexpected, k.Normalize:
		d = Difference{Reason: outcome.PaidVariant, Fields: len(k.Fields) + 1} // Any avoidable difference is closer.
	default:
		d.Reason = outcome.PaidSpelling
	}
	return d, true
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
