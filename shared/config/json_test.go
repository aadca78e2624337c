package config

import (
	"bytes"
	"encoding/json"
	"math"
	"reflect"
	"testing"
)

// A tree that is read from JSON and written again means to encoding/json what the text meant.
func FuzzJSONTree(f *testing.F) {
	for _, text := range []string{
		`{}`, " [ [ ] , { } ]\n", `-1.5E+3`, `{"a":null,"b":true,"c":false,"a":[0,1e-2]}`,
		`{"\"\\":"\\","\u00e9\ud83d\ude00":"é<\u2028\n\/", "":",:]}"}`, "\"\xff\x7f\"",
	} {
		f.Add([]byte(text))
	}
	decode := func(text []byte) (value any) {
		decoder := json.NewDecoder(bytes.NewReader(text))
		decoder.UseNumber()
		_ = decoder.Decode(&value) // It stays nil, which differs.
		return value
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		tree, problem := parseJSON(text, bounds{nodes: math.MaxInt})
		if problem == nil && !reflect.DeepEqual(decode(tree.appendJSON(nil)), decode(text)) {
			t.Errorf("%s became %s", text, tree.appendJSON(nil))
		}
	})
}
