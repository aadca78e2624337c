package sockets

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/valyala/fasthttp/websocket"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/testkit/porttest"
)

// balance runs the shipped balancer before the first node, and returns its address.
func (s *stand) balance(nginx string) string {
	dir, err := os.MkdirTemp("", "lb") // short, for the path of a Unix socket
	s.check(err)
	s.t.Cleanup(func() { _ = os.RemoveAll(dir) })
	s.check(os.Chmod(dir, 0o755)) // nginx's workers are another user
	ops, addr := filepath.Join(dir, "ops"), porttest.Addr(s.t)
	s.check(rig.Compile(".", dir, "apiproxy.internal/deploy/cmd/ops"))
	node := strings.TrimPrefix(s.URL(0), "http://")
	p, err := rig.Run(ops, []string{"LB_NODES=" + node, "LB_CONTROL=" + node, "LB_LISTEN=" + addr, "LB_DIR=" + dir, "LB_NGINX=" + nginx}, "balance")
	s.check(err)
	s.t.Cleanup(func() { s.check(p.Stop()) })
	e2e.Eventually(s.t, "the balancer reaches the node", func() bool {
		a, _ := s.Client.Try("GET", "http://"+addr+"/ready", "")
		return a.Status == 200
	}, p.Output)
	return addr
}

func TestThroughTheBalancer(t *testing.T) {
	nginx, err := exec.LookPath("nginx")
	if err != nil {
		e2e.Unavailable(t, "nginx is not installed")
	}
	s := start(t, 1, "websocket: {}", "")
	addr := s.balance(nginx)
	dial := func() *websocket.Conn {
		c, err := websocket.Dial(s.ctx, "ws://"+addr+"/api/", &websocket.DialOptions{Subprotocols: []string{"chat"}})
		s.check(err)
		t.Cleanup(func() { _ = c.CloseNow() })
		return c
	}
	c := dial()
	if want := strings.Repeat("large", 200_000); s.ask(c, want) != want || c.Subprotocol() != "chat" {
		t.Fatalf("the message has changed, or the subprotocol: %q", c.Subprotocol())
	}
	s.check(c.Write(s.ctx, websocket.MessageText, []byte("close enough")))
	s.closes(c, 4000, "enough")

	// Some libraries name the host that they connect to as their origin.
	for origin, want := range map[string]string{"http://" + addr: "k=redacted", "https://other.example": "proxy.cors.origins", "http://api-proxy": "proxy.cors.origins"} {
		a, err := s.Client.Try("GET", "http://"+addr+"/api/?refuse", "", "Origin", origin, "Connection", "Upgrade", "Upgrade", "websocket",
			"Sec-WebSocket-Version", "13", "Sec-WebSocket-Key", "AAAAAAAAAAAAAAAAAAAAAA==")
		if err != nil || a.Status != 403 || !strings.Contains(a.Body, want) {
			t.Errorf("%s: %d %s %v", origin, a.Status, a.Body, err)
		}
	}

	c = dial()
	stopped := make(chan error, 1)
	go func() { stopped <- s.Nodes[0].Stop(s.ctx) }()
	s.closes(c, 1001, "draining")
	s.check(<-stopped)
}
