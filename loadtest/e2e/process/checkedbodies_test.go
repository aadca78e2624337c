package process

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/gorilla/websocket"

	"apiproxy.internal/loadtest/e2e"
)

// Each body is within its size limit, but made to be copied when it is checked or refused.
func TestCheckedBodiesStayWithinTheMemory(t *testing.T) {
	e2e.Slow(t)
	const form, multipart, socket = "application/x-www-form-urlencoded", "multipart/form-data; boundary=b", ""
	const part, end = "--b\r\nContent-Disposition: form-data; name=\"a\"\r\n\r\n", "\r\n--b--\r\n"
	upstream := e2e.NewServer(t, http.HandlerFunc(discardBodies)).URL
	for name, c := range map[string]struct {
		path, contentType       string
		before, repeated, after string
		megabytes, clients      int
	}{
		"a batch beyond max_batch": {"/rpc", socket, "[", `{"id":1},`, "{}]", 32, 2},
		"a long id":                {"/rpc", socket, `{"method":"write","id":"`, "a", `"}`, 32, 2},
		"a long method":            {"/rpc", socket, `{"id":1,"method":"\n`, "A", `"}`, 32, 2},
		"a long name":              {"/rpc", socket, `{"\n`, "a_", `":1}`, 32, 2},
		"a long field":             {"/rest/x?b=1", multipart, part, "&", end, 10, 5},
		"repeated overrides":       {"/rest/x", form, "", "_method=a&", "", 30, 1},
		"a long override":          {"/rest/x?b=1", form, "_method=%41", "\xff", "", 30, 2},
	} {
		t.Run(name, func(t *testing.T) {
			p := runIn(t, map[string]string{"GOMEMLIMIT": "230MiB"}, fmt.Sprintf(`
rate_limit: {}
providers:
  rpc: {upstream: %q, protocol: jsonrpc, websocket: {}}
  rest: {upstream: %[1]q, max_body_size: 64MiB, cache_mode: default}
callers: {anonymous: {deny: {rpc: [{rpc: write}], rest: [{query: action=delete}]}}}`, upstream), "-")
			empty := p.rss()
			for i := range 1500 {
				p.get(fmt.Sprint("/rest/", i))
			}
			if p.rss()-empty < 55<<20 {
				t.Fatalf("the cache has only %.0f MB", mb(p.rss()-empty))
			}
			body := c.before + strings.Repeat(c.repeated, c.megabytes*1e6/len(c.repeated)) + c.after
			e2e.Together(c.clients, func(int) {
				if c.contentType == socket {
					sendMessage("ws://"+p.addr+c.path, body)
				} else {
					p.Try("POST", "http://"+p.addr+c.path, body, "Content-Type", c.contentType) // The node may refuse it.
				}
			})
			peak := p.resources().Peak >> 20
			t.Logf("the peak is %d MiB", peak)
			if peak > 256 {
				t.Error("want at most 256")
			}
		})
	}
}

func discardBodies(w http.ResponseWriter, r *http.Request) {
	if !websocket.IsWebSocketUpgrade(r) {
		io.Copy(io.Discard, r.Body)
		w.Header().Set("Content-Length", "50000")
		w.Write(make([]byte, 50_000))
		return
	}
	if c, err := new(websocket.Upgrader).Upgrade(w, r, nil); err == nil {
		c.ReadMessage()
		c.Close()
	}
}

// sendMessage returns when the node has responded, or has refused or closed the socket.
func sendMessage(url, message string) {
	dialer := websocket.Dialer{WriteBufferSize: len(message)} // one frame
	c, _, err := dialer.Dial(url, nil)
	if err != nil {
		return
	}
	defer c.Close()
	c.UnderlyingConn().SetDeadline(time.Now().Add(4 * patience))
	c.WriteMessage(websocket.TextMessage, []byte(message))
	c.ReadMessage()
}
