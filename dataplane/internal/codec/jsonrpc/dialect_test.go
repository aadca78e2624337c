package jsonrpc

import "testing"

func TestDialect(t *testing.T) {
	for method, want := range map[string]Dialect{
		"eth_getBalance": Ethereum, "eth_sendRawTransaction": Ethereum, "getSlot": Solana, "getAccountInfo": Solana,
		"getblockcount": NoDialect, "starknet_blockNumber": NoDialect, "subtract": NoDialect, "": NoDialect,
	} {
		if got := (&Call{Method: []byte(method)}).Dialect(); got != want {
			t.Errorf("%q: got %d, want %d", method, got, want)
		}
	}
}

func TestFirstBlock(t *testing.T) {
	const none = -1
	for _, row := range []struct {
		method, params string
		want           int64
	}{
		{"eth_getLogs", `[{"fromBlock":"0x10","toBlock":"0x20"}]`, 16},
		{"eth_getLogs", `[ { "toBlock" : "latest" , "fromBlock" : "0x10" } ]`, 16},
		{"eth_getLogs", `[{"fromBlock":"0x0"}]`, 0},
		{"eth_getLogs", `[{"fromBlock":"earliest"}]`, 0},
		{"eth_getLogs", `[{"fromBlock":"latest"}]`, none},
		{"eth_getLogs", `[{"fromBlock":null}]`, none},
		{"eth_getLogs", `[{"toBlock":"0x20"}]`, none},
		{"eth_getLogs", `[]`, none},
		{"eth_getLogs", ``, none},
		{"trace_filter", `[{"fromBlock":"0x10"}]`, 16},
		{"eth_getBlockReceipts", `["0x10"]`, 16},
		{"eth_getBlockReceipts", `["earliest"]`, 0},
		{"eth_getBlockReceipts", `["0x88e96d4537bea4d9c05d12549907b32561d3bf31f45aae734cdc119f13406cb6"]`, none},
		{"eth_getBlockByNumber", `["0x10",false]`, none},
	} {
		number, ok := (&Call{Method: []byte(row.method), Params: []byte(row.params)}).FirstBlock()
		if ok != (row.want != none) || (ok && number != uint64(row.want)) {
			t.Errorf("%s %s: got %d, %v", row.method, row.params, number, ok)
		}
	}
}

func TestLacksMethod(t *testing.T) {
	for failure, want := range map[string]bool{
		`{"code":-32601,"message":"no"}`:                                                true,
		`{"code":-32600,"message":"Unsupported method: eth_blockNumber"}`:               true,
		`{"code":-32000,"message":"Method eth_blockNumber is not supported"}`:           true,
		`{"code":-32602,"message":"Invalid discriminator value at \"method\""}`:         true,
		`{"code":-32600,"message":"Must be authenticated!"}`:                            false,
		`{"code":-32000,"message":"header not found"}`:                                  false,
		`{"code":-32005,"message":"the limit of this method is exceeded"}`:              false,
		`{"code":-32000,"message":"method eth_blockNumber is temporarily unavailable"}`: false,
	} {
		if got := LacksMethod([]byte(`{"jsonrpc":"2.0","id":1,"error":` + failure + `}`)); got != want {
			t.Errorf("%s: got %v", failure, got)
		}
	}
}
