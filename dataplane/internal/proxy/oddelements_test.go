package proxy

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
)

// The call b is stored. The provider gets a and c under the ids 0 and 2.
func TestOddElementsBesideAStoredCall(t *testing.T) {
	const good = `{"jsonrpc":"2.0","id":0,"result":1}`
	for name, row := range map[string]struct{ response, want string }{
		"one is missing":           {batch(good), `a=1 b="eth_chainId" c=error -32603`},
		"only a revert":            {batch(`{"id":0,"error":{"code":3}}`), `a=error 3 b="eth_chainId" c=error -32603`},
		"an error without an id":   {batch(`{"error":{"code":3}}`), `a=error 3 b="eth_chainId" c=error 3`},
		"an error with a null id":  {batch(good, `{"id":null,"error":{"code":-32600}}`), `a=1 b="eth_chainId" c=error -32600`},
		"one for the stored call":  {batch(good, `{"id":2,"result":2}`, `{"id":1,"result":3}`), `a=1 b="eth_chainId" c=2`},
		"one result twice":         {batch(good, good), `a=1 b="eth_chainId" c=error -32603`},
		"one with an unrelated id": {batch(good, `{"id":7,"result":2}`), `a=1 b="eth_chainId" c=error -32603`},
	} {
		t.Run(name, func(t *testing.T) {
			b := newRPCBench(t, nil)
			b.want(post(call("1", "eth_chainId")), 200, "*", miss, 1)
			b.answer(reply("200 OK", row.response))
			response, body := b.do(post(batch(call(`"a"`, "eth_gasPrice"), call(`"b"`, "eth_chainId"), call(`"c"`, "eth_blockNumber"))))
			var elements []struct {
				ID     string
				Result json.RawMessage
				Error  *struct{ Code int }
			}
			if err := json.Unmarshal([]byte(body), &elements); err != nil {
				t.Fatalf("%v: %s", err, body)
			}
			var got []string
			for _, e := range elements {
				if e.Error != nil {
					e.Result = fmt.Append(nil, "error ", e.Error.Code)
				}
				got = append(got, e.ID+"="+string(e.Result))
			}
			if response.StatusCode != 200 || strings.Join(got, " ") != row.want || b.asked.Load() != 2 {
				t.Errorf("%d %q after %d requests, want %s", response.StatusCode, got, b.asked.Load(), row.want)
			}
		})
	}
}
