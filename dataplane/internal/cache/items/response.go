package items

import (
	"bytes"
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"sync"
)

// Item is what a response says of one id.
type Item struct {
	ID    string
	Value []byte // the provider's bytes; empty if it does not know the id
	Idle  int64  // nanoseconds since a caller wanted it
}

// Split returns the members of a response in their order, and the ids that it lacks. It reports false
// unless the body is one JSON object that has only those ids, each at most once.
func Split(body []byte, ids []string) (found []Item, missing map[string]bool, ok bool) {
	decoder := json.NewDecoder(bytes.NewReader(body))
	first, _ := decoder.Token()
	if first != json.Delim('{') || !json.Valid(body) {
		return nil, nil, false
	}
	missing = make(map[string]bool, len(ids))
	for _, id := range ids {
		missing[id] = true
	}
	for decoder.More() {
		name, _ := decoder.Token()
		id, _ := name.(string)
		var value json.RawMessage
		if !missing[id] || decoder.Decode(&value) != nil {
			return nil, nil, false
		}
		delete(missing, id)
		found = append(found, Item{ID: id, Value: value})
	}
	return found, missing, true
}

// AppendObject appends a response with the items of the sorted ids.
func AppendObject(dst []byte, all []Item, ids []string) []byte {
	dst = append(dst, '{')
	start := len(dst)
	for _, item := range all {
		if len(item.Value) == 0 || !contains(ids, item.ID) {
			continue
		}
		if len(dst) > start {
			dst = append(dst, ',')
		}
		dst = append(append(dst, '"'), item.ID...)
		dst = append(append(dst, `":`...), item.Value...)
	}
	return append(dst, '}')
}

func contains(sorted []string, id string) bool {
	_, found := slices.BinarySearch(sorted, id)
	return found
}

// notIDs matches escapes, which would hide the start of an id, and the usual members of an error, one
// of which is also the id of a coin.
var notIDs = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`%(25)?[[:xdigit:]]{2}|\\u[[:xdigit:]]{4}|\\[nrt]|"(status|error|code|message)":`)
})

// Unquote removes the added ids from a text that quotes the enlarged request.
func Unquote(text []byte, added []string) []byte {
	list := suffix(added)
	text = bytes.ReplaceAll(text, []byte(list), nil)
	return bytes.ReplaceAll(text, []byte(strings.ReplaceAll(list, ",", "%2C")), nil)
}

// Mentions reports whether one of the ids is a word of the text.
func Mentions(text []byte, ids []string) bool {
	sorted := slices.Sorted(slices.Values(ids))
	for word := range strings.FieldsFuncSeq(notIDs().ReplaceAllString(string(text), " "), endsID) {
		if contains(sorted, word) {
			return true
		}
	}
	return false
}
