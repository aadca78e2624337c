package jsonrpc

import "testing"

func TestContainsName(t *testing.T) {
	for text, want := range map[string]bool{
		``:                                 false,
		`Hash"`:                            false,
		`{"parentHash":1}`:                 true,
		`{"grandparentHash":1}`:            false,
		`{"parentHashes":1}`:               false,
		`{"blockHash":1,"mixHash":2}`:      false,
		`{"blockHash":1,"parentHash":"0"}`: true,
	} {
		if got := containsName([]byte(text), `"parent`, `Hash"`); got != want {
			t.Errorf("%s: got %v", text, got)
		}
	}
}
