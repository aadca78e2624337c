package sockets

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/valyala/fasthttp/websocket"

	"apiproxy.internal/loadtest/e2e"
)

// With a latest_ttl of an hour, only what passes on the socket can end a result.
func TestBlockOnASocketEndsOlderResults(t *testing.T) {
	t.Parallel()
	s := &stand{t: t, ctx: t.Context()}
	var height atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet {
			s.provider.ServeHTTP(w, r)
			return
		}
		_, _ = fmt.Fprintf(w, `{"jsonrpc":"2.0","id":1,"result":"%#x"}`, height.Load())
	}))
	t.Cleanup(server.Close)
	s.Cluster = e2e.Start(t, 1, fmt.Sprintf("proxy: {cache_ttl: 1h}\nproviders: {api: {upstream: %q, auth: {type: none}, protocol: jsonrpc, jsonrpc: {latest_ttl: 1h}, websocket: {}}}", server.URL))
	c := s.dial(0)
	e2e.Eventually(t, "the provider has the socket", func() bool { return s.provider.Open() == 1 }, func() string { return "" })
	const pushed = `{"jsonrpc":"2.0","method":"eth_subscription","params":{"subscription":"0x1","result":%s}}`
	for name, message := range map[string]string{
		"a head":    fmt.Sprintf(pushed, `{"parentHash":"0xa","number":"N","hash":"N"}`),
		"a log":     fmt.Sprintf(pushed, `{"blockNumber":"N","transactionHash":"0xb","blockHash":"N","removed":false}`),
		"a receipt": `{"jsonrpc":"2.0","id":9,"result":{"blockHash":"N","blockNumber":"N"}}`,
	} {
		read := func() e2e.Answer {
			return s.Client.Send("POST", s.URL(0)+"/api/", `{"jsonrpc":"2.0","id":1,"method":"eth_call","params":[{},"latest"]}`)
		}
		read()
		if status := read().Header.Get("Cache-Status"); !strings.Contains(status, "hit") {
			t.Fatalf("before %s: %s", name, status)
		}
		if name == "a receipt" {
			s.check(c.Write(s.ctx, websocket.MessageText, []byte(`{"jsonrpc":"2.0","id":9,"method":"eth_getTransactionReceipt","params":["held"]}`)))
			s.ask(c, `{"jsonrpc":"2.0","method":"echo"}`) // The call has passed before this one.
		}
		number := fmt.Sprintf(`"%#x"`, height.Add(10))
		s.provider.Push([]byte(strings.ReplaceAll(message, `"N"`, number)))
		_, _, err := c.Read(s.ctx)
		s.check(err)
		if got := read().Body; !strings.Contains(got, number) {
			t.Errorf("after %s of block %s: %s", name, number, got)
		}
	}
}
