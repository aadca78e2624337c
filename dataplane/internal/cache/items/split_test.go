package items

import (
	"bytes"
	"encoding/json"
	"reflect"
	"slices"
	"testing"
)

// decodeItems is Split by means of encoding/json.
func decodeItems(body []byte, ids []string) (all []Item, ok bool) {
	decoder := json.NewDecoder(bytes.NewReader(body))
	first, _ := decoder.Token()
	if first != json.Delim('{') || !json.Valid(body) {
		return nil, false
	}
	for decoder.More() {
		name, _ := decoder.Token()
		id, _ := name.(string)
		at := slices.Index(ids, id)
		var value json.RawMessage
		if at < 0 || decoder.Decode(&value) != nil {
			return nil, false
		}
		ids = slices.Delete(ids, at, at+1)
		all = append(all, Item{ID: id, Value: value})
	}
	return all, true
}

func FuzzSplitAgreesWithEncodingJSON(f *testing.F) {
	for _, body := range []string{
		` { "a" : {"usd":1e3} , "\u0062":[null,"\""] } `, `{}`, `{"a":1,"a":2}`, `{"d":1}`, `[]`, ``,
		`{"a":01}`, `{"a":1,}`, `{"a":1}x`, `{"a":"\x"}`, "{\"a\":\"\n\"}", `{"a":tru}`, `{"c":-}`,
	} {
		f.Add([]byte(body))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		body = slices.Clone(body[:min(len(body), 4096)]) // The two differ in how deep values may nest.
		want, ok := decodeItems(body, []string{"a", "b", "c"})
		got := Split(body, &List{IDs: []string{"a", "b"}}, []string{"c"})
		clear(body) // Items outlive the buffer of the response.
		if ok != (got != nil) || (ok && len(got.Items)+len(want) > 0 && !reflect.DeepEqual(got.Items, want)) {
			t.Fatalf("got %v, want %v, %t", got, want, ok)
		}
	})
}
