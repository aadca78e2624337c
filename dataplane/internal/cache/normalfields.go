package cache

import (
	"bytes"
	"cmp"
	"slices"

	"apiproxy.internal/dataplane/internal/codec/http1"
	"apiproxy.internal/dataplane/internal/outcome"
)

var jsonType = []byte("application/json")

// appendNormalFields appends the fields that tell requests apart, sorted by name. Fields of one name
// keep their order.
func (k *Key) appendNormalFields(dst []http1.Field) []http1.Field {
	for _, f := range k.Fields {
		switch {
		case http1.NamesOthers(f):
		case k.Names.kindOf(f.Name) != keyed, !k.Seen.Passes(f.Name), k.servesEveryCoding(f.Name):
			continue
		case k.Names != nil && http1.MatchesAny(k.Names.add, f.Name):
		case k.isLibraryDefault(f):
			continue
		case isJSONType(f):
			f.Value = jsonType
		}
		dst = append(dst, f)
	}
	slices.SortStableFunc(dst, compareNames)
	return dst
}

// compareNames is an order in which the case of letters does not count.
func compareNames(a, b http1.Field) int {
	return slices.CompareFunc(a.Name, b.Name, func(x, y byte) int { return cmp.Compare(x|0x20, y|0x20) })
}

// servesEveryCoding reports whether the name is Accept-Encoding, and the node converts one stored
// response for all values of it.
func (k *Key) servesEveryCoding(name []byte) bool {
	return k.Normalize && http1.EqualFold(name, "accept-encoding")
}

// hasLibraryDefault reports whether requests with one normalized key may differ in a field.
func hasLibraryDefault(name []byte) bool {
	return among(name, ignored, "accept", "accept-language", "accept-charset", "content-type") == ignored
}

// isLibraryDefault reports whether a field is what HTTP libraries and browsers send by themselves.
func (k *Key) isLibraryDefault(f http1.Field) bool {
	switch {
	case http1.EqualFold(f.Name, "accept"):
		return acceptsJSONByDefault(f.Value)
	case http1.EqualFold(f.Name, "accept-language"):
		return true
	case http1.EqualFold(f.Name, "accept-charset"):
		return http1.EqualFold(f.Value, "utf-8")
	}
	return k.Method != outcome.MethodPost && isJSONType(f) // There is no body for it to describe.
}

// acceptsJSONByDefault reports whether an Accept prefers nothing to JSON, and has only the media types
// that libraries list beside it.
func acceptsJSONByDefault(list []byte) (accepts bool) {
	for len(list) > 0 {
		var item []byte
		item, list = http1.NextItem(list)
		media, _, _ := bytes.Cut(item, []byte(";"))
		switch {
		case string(item) == "*/*" || http1.EqualFold(item, "application/json"):
			accepts = true
		case among(media, ignored, "*/*", "text/plain", "text/javascript", "application/*+json") != ignored:
			return false
		}
	}
	return accepts
}

func isJSONType(f http1.Field) bool {
	return http1.EqualFold(f.Name, "content-type") &&
		among(f.Value, ignored, "application/json", "application/json; charset=utf-8", "application/json;charset=utf-8") == ignored
}
