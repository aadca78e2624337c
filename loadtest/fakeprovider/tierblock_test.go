package fakeprovider

import (
	"encoding/json"
	"strings"
	"testing"
)

func TestTierBlocks(t *testing.T) {
	for params, want := range map[string]string{
		`["latest",false]`:    `"number":"0x134e82a"`,
		`["finalized",false]`: `"number":"0x134e7ea"`,
		`["0x10",true]`:       `"number":"0x10"`,
		`["0x134e82b",false]`: `"result":null`,
		`["newest",false]`:    `"code":-32602`,
		`[]`:                  `"code":-32602`,
	} {
		got, err := json.Marshal(callRPC([]byte(`{"id":1,"method":"eth_getBlockByNumber","params":`+params+`}`), "free", true))
		if err != nil || !strings.Contains(string(got), want) {
			t.Errorf("%s: %s, %v; want %s", params, got, err, want)
		}
	}
}
