package proxy

import (
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"apiproxy.internal/dataplane/internal/codec/websocket"
)

const withSockets = "websocket: {}, "

func upgradeFields(more ...string) []string {
	return append([]string{"Connection: Upgrade", "Upgrade: websocket", "Sec-WebSocket-Version: 13", "Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA=="}, more...)
}

// switchesWith is a 101 with these fields, in which ACCEPT stands for the right Sec-WebSocket-Accept.
func switchesWith(fields ...string) mockStep {
	return func(r *mockRequest) {
		accept := "Sec-WebSocket-Accept: " + websocket.Accept([]byte(r.Header.Get("Sec-WebSocket-Key")))
		r.write("HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\n" + strings.ReplaceAll(strings.Join(fields, "\r\n"), "ACCEPT", accept) + "\r\n\r\n")
	}
}

var acceptsSocket = switchesWith("Upgrade: websocket", "ACCEPT")

// playHandshakes makes the request of each situation a handshake, and closes its socket in the end.
func playHandshakes(t *testing.T, all map[string]situation) {
	for name, s := range all {
		then := s.then
		s.provider += withSockets
		s.request, s.fields = "GET /", upgradeFields(s.fields...)
		s.then = func(t *testing.T, b *failoverBench, c *timedCaller) {
			if then != nil {
				then(t, b, c)
			}
			if c.socket != nil {
				_ = c.socket.Close()
			}
		}
		all[name] = s
	}
	playSituations(t, all)
}

func TestProvidersUpgradeIsChecked(t *testing.T) {
	offers := []string{"Sec-WebSocket-Protocol: graphql-ws"}
	playHandshakes(t, map[string]situation{
		"a proper one is free": {accounts: "main", main: inTurn(acceptsSocket), tried: "main", got: "101", then: billed("main", 0)},
		"after an interim response": {
			accounts: "main", tried: "main", got: "101",
			main: inTurn(func(r *mockRequest) {
				r.write("HTTP/1.1 103 Early Hints\r\n\r\n")
				acceptsSocket(r)
			}),
		},
		"another protocol": {accounts: "main", main: inTurn(switchesWith("Upgrade: h2c", "ACCEPT")), tried: "main", got: "502 proxy"},
		"a wrong accept":   {accounts: "main", main: inTurn(switchesWith("Upgrade: websocket", "Sec-WebSocket-Accept: x")), tried: "main", got: "502 proxy"},
		"an extension": {
			accounts: "main", main: inTurn(switchesWith("Upgrade: websocket", "ACCEPT", "Sec-WebSocket-Extensions: permessage-deflate")),
			tried: "main", got: "502 proxy",
		},
		"a subprotocol":     {accounts: "main", fields: offers, main: inTurn(switchesWith("Upgrade: websocket", "ACCEPT", offers[0])), tried: "main", got: "101"},
		"one never offered": {accounts: "main", main: inTurn(switchesWith("Upgrade: websocket", "ACCEPT", offers[0])), tried: "main", got: "502 proxy"},
		"it is charged if its messages have no price": {
			accounts: "main:unpriced", main: inTurn(acceptsSocket), tried: "main", got: "101", then: billed("main", 3),
		},
	})
}

func TestHandshakeOffersOnlyWhatTheNodeCanRead(t *testing.T) {
	playHandshakes(t, map[string]situation{"": {
		fields: []string{"Sec-WebSocket-Protocol: graphql-ws", "Sec-WebSocket-Extensions: permessage-deflate", "Accept-Encoding: br"},
		main: inTurn(func(r *mockRequest) {
			h := r.Header
			if h.Get("Sec-WebSocket-Protocol") != "graphql-ws" || h.Get("Sec-WebSocket-Extensions")+h.Get("Accept-Encoding") != "" || len(h.Values("Sec-WebSocket-Key")) != 1 {
				t.Errorf("the provider has got %v", h)
			}
			acceptsSocket(r)
		}),
		tried: "main", got: "101",
	}})
}

func TestRefusedHandshake(t *testing.T) {
	accepts := inTurn(acceptsSocket)
	hidesKey := func(t *testing.T, _ *failoverBench, c *timedCaller) {
		if strings.Contains(c.body, "secret-main") {
			t.Errorf("the caller has got the key: %s", c.body)
		}
	}
	playHandshakes(t, map[string]situation{
		"a body in chunks loses the key": {
			main: inTurn(inChunks(403, "Server: a", 0, "main: page, secret-", "main")), tried: "main", got: "403 main: page",
			then: hidesKey,
		},
		"a compressed body is left out":  {main: inTurn(plainStatus(403, "Content-Encoding: br")), tried: "main", got: "403"},
		"a huge body is left out":        {main: inTurn(inChunks(403, "Server: a", 0, "main: page"+strings.Repeat("!", 100<<10))), tried: "main", got: "403"},
		"a server error fails over":      {main: inTurn(isDown), spare: accepts, tried: "main spare", got: "101"},
		"a broken connection fails over": {main: inTurn(hangsUp), spare: accepts, tried: "main spare", got: "101"},
		"the spare's refusal stands":     {main: inTurn(isDown), spare: inTurn(plainStatus(403)), tried: "main spare", got: "403 spare: page"},
		"no socket on another chain": {
			provider: asEVM, before: onAnotherChain("spare"), main: inTurn(isDown), spare: accepts, tried: "main", got: "503 main: page",
		},
		"a 500 is the provider's response": {main: inTurn(plainStatus(500)), spare: accepts, tried: "main", got: "500 main: page"},
		"the caller is revoked during the connect": {
			document: shopOnly, fields: []string{asShop}, before: connectTakes(time.Second), meanwhile: atSecond(0.5, revokeShop),
			main: accepts, got: "401 proxy", seconds: 1,
		},
	})
}

func TestHeadOnASocketEndsCachedState(t *testing.T) {
	const response = `{"jsonrpc":"2.0","id":1,"result":"0x3e9"}`
	playHandshakes(t, map[string]situation{"": {
		provider: asEVM, accounts: "main", before: inOrder(headIsKnown, earlier(1, rpcBody(getBalance), "main", resultIs(`"old"`))),
		main: inTurn(func(r *mockRequest) {
			acceptsSocket(r)
			_, _ = r.conn.Read(make([]byte, 1024))
			r.write(string(websocket.AppendHeader(nil, websocket.Text, true, len(response), nil)) + response)
		}, succeeds),
		tried: "main", got: "101",
		then: func(t *testing.T, b *failoverBench, c *timedCaller) {
			b.check(t, b.send(rpcBody(getBalance)), "", "200 old", 0)
			message := rpcBody("eth_blockNumber []")
			received := make(chan []byte)
			go func() {
				all, _ := io.ReadAll(c.socket)
				received <- all
			}()
			_, _ = c.socket.Write(append(websocket.AppendHeader(nil, websocket.Text, true, len(message), new([4]byte)), message...))
			synctest.Wait()
			_ = c.socket.Close()
			if all := string(<-received); !strings.Contains(all, response) {
				t.Errorf("the client has got %q", all)
			}
			b.check(t, b.send(rpcBody(getBalance)), "main", "200 main", 0)
		},
	}})
}
