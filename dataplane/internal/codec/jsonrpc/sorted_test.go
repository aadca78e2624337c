package jsonrpc

import "testing"

func TestSpellingsOfParameters(t *testing.T) {
	for _, tc := range []struct{ method, params, key string }{
		{"eth_blockNumber", ``, `[]`},
		{"eth_blockNumber", `[ ]`, `[]`},
		{"eth_call", `[ {"to": "0xAB", "data": "0x1"}, "latest", {} ]`, `[{"data":"0x1","to":"0xab"},"latest",{}]`},
		{"eth_getLogs", `[{"topics":["0x2","0x1"],"address":"{"}]`, `[{"address":"{","topics":["0x2","0x1"]}]`},
		{"eth_call", `[{"to":"0x2","To":"0x1"}]`, `[{"to":"0x2","To":"0x1"}]`},
		{"eth_call", `[{"to":"0x2","\u0074o":"0x1"}]`, `[{"to":"0x2","\u0074o":"0x1"}]`},
		{"eth_call", `[{"input":"0x2","data":"0x1"}]`, `[{"input":"0x2","data":"0x1"}]`},
		{"eth_call", `{"b":1,"a":2}`, `{"b":1,"a":2}`},
		{"other", `[{"b":1,"a":2}]`, `[{"b":1,"a":2}]`},
	} {
		c := Call{Method: []byte(tc.method)}
		if tc.params != "" {
			c.Params = []byte(tc.params)
		}
		key := c.AppendFoldedKey(nil)
		if string(key) != tc.method+"\x00"+tc.key {
			t.Errorf("%s has the key %q, want %s", tc.params, key, tc.key)
		}
		if n := testing.AllocsPerRun(10, func() { c.AppendFoldedKey(key[:0]) }); n != 0 {
			t.Errorf("%s: %v allocations", tc.params, n)
		}
	}
}
