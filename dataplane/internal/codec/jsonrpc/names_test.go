package jsonrpc

import (
	"encoding/json"
	"reflect"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

// called are the methods that a body calls when it comes in pieces of n bytes.
func called(body string, n int) []string {
	var names Names
	names.Reset()
	methods := []string{}
	for len(body) > 0 {
		piece := []byte(body[:min(n, len(body))])
		body = body[len(piece):]
		for method, rest, ok := names.Next(piece); ok; method, rest, ok = names.Next(rest) {
			methods = append(methods, string(method))
		}
	}
	return methods
}

func TestNames(t *testing.T) {
	for body, want := range map[string]string{
		`{"jsonrpc":"2.0","id":1,"method":"eth_call","params":[{"method":"no"},"method","x"]}`:  "eth_call",
		` [ {"method" : "a" , "params":["method"]} , {"id":"method","params":{},"method":"b"}]`: "a b",
		"\ufeff" + `{"method":"a"} {"method":"b"}`:                                              "a",
		`{"METHOD":"a"}`:                     "a",
		`{"\u006dethod":"\u0061"}`:           "a",
		`{"method":"a","method":"b"}`:        "a b", // who knows which one the provider takes
		`{"id":1}`:                           "-",
		`{"method":7}`:                       "-",
		`{"method":["a"]}`:                   "-",
		`[{"id":1},{"method":"a"},{"x":{}}]`: "- a -",
		`[1,"method",["method","a"],null]`:   "- - - -",
		`[]`:                                 "", ``: "", `7`: "", `nonsense`: "", `{"method":"a`: "",
		`{"x":"\\","method":"a"}`:                       "a",
		`{"x":"\"method\":\"no\"","method":"a"}`:        "a",
		`{"method":"` + strings.Repeat("a", 300) + `"}`: strings.Repeat("a", maxName),
	} {
		expected := []string{}
		for _, method := range strings.Fields(want) {
			expected = append(expected, strings.Trim(method, "-"))
		}
		for _, n := range []int{1, 2, 7, 1000} {
			if got := called(body, n); !reflect.DeepEqual(got, expected) {
				t.Errorf("%s in pieces of %d: %q, want %q", body, n, got, expected)
			}
		}
	}
}

// Of JSON that names each member once, it finds what a JSON library does.
func TestNamesAgainstStandardLibrary(t *testing.T) {
	value := rapid.SampledFrom([]string{`1`, `null`, `"method"`, `"a\"b"`, `"a\\"`, `[]`, `{}`, `["method",{"method":"x"}]`, `{"method":"x"}`, `[{},[]]`})
	call := rapid.Custom(func(t *rapid.T) string {
		var members []string
		for _, name := range rapid.Permutation([]string{"jsonrpc", "id", "method", "params"}).Draw(t, "names") {
			if rapid.Bool().Draw(t, "present") {
				members = append(members, `"`+name+`" : `+value.Draw(t, "value"))
			}
		}
		return "{" + strings.Join(members, ",") + "}"
	})
	rapid.Check(t, func(t *rapid.T) {
		calls := rapid.SliceOfN(rapid.OneOf(call, value), 1, 5).Draw(t, "calls")
		body := "[" + strings.Join(calls, " ,") + "]"
		want := []string{}
		for _, text := range calls {
			var c struct{ Method string }
			_ = json.Unmarshal([]byte(text), &c)
			want = append(want, c.Method)
		}
		if got := called(body, rapid.IntRange(1, 50).Draw(t, "piece")); !reflect.DeepEqual(got, want) {
			t.Fatalf("%s: %q, want %q", body, got, want)
		}
	})
}
