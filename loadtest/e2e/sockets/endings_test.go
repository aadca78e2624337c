package sockets

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/valyala/fasthttp/websocket"

	"apiproxy.internal/controlplane/client"
	"apiproxy.internal/loadtest/e2e"
)

const (
	pushedPlan = "plans: {p: {windows: {month: {limit: 1M, per: month}}, pushed: {per_message: 10, per_byte: 1}}}\n"
	oneCaller  = "callers: {app: {tokens: [{name: a, value_env: TOKEN}]%s}}\n"
)

func (s *stand) admin(method, path string) string {
	s.t.Helper()
	a, err := s.Client.Try(method, s.ControlURL()+"/api/v1/"+path, "", "Authorization", "Bearer admin-token-0123456789abcdef")
	s.check(err)
	if a.Status != 200 {
		s.t.Fatalf("%s %s: %d %s", method, path, a.Status, a.Body)
	}
	return a.Body
}

func (s *stand) refused(node int, status string, protocols ...string) {
	s.t.Helper()
	if _, err := s.try(node, protocols...); err == nil || !strings.Contains(err.Error(), status) {
		s.t.Fatalf("node %d: %v, want %s", node, err, status)
	}
}

// flood pushes numbered messages until the provider's socket fails or n are sent.
func (s *stand) flood(n int) (sent int) {
	for sent < n && s.provider.Push(numbered(sent)) == 1 {
		sent++
	}
	return sent
}

func numbered(i int) []byte { return bytes.Repeat(fmt.Appendf(nil, "%8d", i), 8<<10) }

func TestSlowReaderLosesNothing(t *testing.T) {
	const messages = 400 // 25 MiB
	s := start(t, 1, "websocket: {}", "")
	c := s.dial(0)
	s.ask(c, "the provider knows the socket")
	sent := make(chan int, 1)
	go func() { sent <- s.flood(messages) }()
	last, unchanged := -1.0, 0
	s.Client.Eventually("the node stops reading", func() bool {
		got := e2e.Series(t, s.Client.Get(s.URL(0)+"/metrics").Body)[`api_proxy_websocket_messages_total{provider="api",direction="received"}`]
		unchanged++
		if got != last {
			last, unchanged = got, 0
		}
		return last > 1 && unchanged > 20
	})
	if last > messages {
		t.Fatal("the node has read everything ahead of the client")
	}
	for i := range messages {
		if _, got, err := c.Read(s.ctx); !bytes.Equal(got, numbered(i)) {
			t.Fatalf("message %d: %.8q, %v", i, got, err)
		}
	}
	if n := <-sent; n != messages {
		t.Fatalf("the provider has sent %d of %d", n, messages)
	}
}

func TestStalledReaderIsDisconnected(t *testing.T) {
	const most = 2048 // 128 MiB, far more than the kernel buffers
	s := start(t, 1, "websocket: {max_connections: 1}", "server: {write_timeout: 1s}")
	c := s.dial(0)
	s.ask(c, "the provider knows the socket")
	taken := s.flood(most)
	if taken == most {
		t.Fatal("the provider was neither slowed down nor told")
	}
	s.Client.Eventually("the log has the reason", func() bool {
		return strings.Contains(s.Log("node-1", "access.log"), "server.write_timeout")
	})
	for i := 0; ; i++ { // no gap, and an end that is no normal close
		_, got, err := c.Read(s.ctx)
		if err != nil && i > 0 && s.ctx.Err() == nil && !strings.Contains(err.Error(), "1000") {
			break
		}
		if !bytes.Equal(got, numbered(i)) {
			t.Fatalf("message %d of %d: %.8q, %v", i, taken, got, err)
		}
	}
	s.dial(0)
}

func TestDisablingClosesSockets(t *testing.T) {
	for path, want := range map[string]struct{ reason, status string }{
		"callers/app/tokens/a":        {"disabled", "401"},
		"accounts/api/default/keys/1": {"disabled the key", "503"},
	} {
		t.Run(path, func(t *testing.T) {
			s := start(t, 2, "plan: p, websocket: {}", pushedPlan+fmt.Sprintf(oneCaller, ""))
			idle, busy, other := s.dial(0, token, "chat"), s.dial(1, token, "chat"), s.dial(1)
			s.admin("POST", path+"/disable?wait=30s")
			_ = busy.Write(s.ctx, websocket.MessageText, []byte("too late")) // its echo would come before the close
			s.closes(busy, 1008, want.reason)
			s.closes(idle, 1008, want.reason)
			s.refused(0, want.status, token, "chat")
			if want.status != "401" {
				s.closes(other, 1008, want.reason)
			} else if got := s.ask(other, "anonymous"); got != "anonymous" {
				t.Fatal(got)
			}
			s.admin("POST", path+"/enable?wait=30s")
			if got := s.ask(s.dial(0, token, "chat"), "again"); got != "again" {
				t.Fatal(got)
			}
		})
	}
}

func TestSpentBudgetClosesOnlyItsCaller(t *testing.T) {
	s := start(t, 1, "plan: p, websocket: {}", pushedPlan+fmt.Sprintf(oneCaller, ", budgets: {api: {month: {limit: 60, per: month}}}"))
	c, other := s.dial(0, token, "chat"), s.dial(0)
	for range 5 { // 12 units each
		s.ask(c, "hi")
	}
	s.check(c.Write(s.ctx, websocket.MessageText, []byte("hi")))
	s.closes(c, 1008, "app")
	if got := s.ask(other, "still served"); got != "still served" {
		t.Fatal(got)
	}
	s.refused(0, "429", token, "chat")
}

func TestUsageHasPushedMessages(t *testing.T) {
	s := start(t, 2, "plan: p, websocket: {}", pushedPlan+fmt.Sprintf(oneCaller, ""))
	for node := range 2 {
		c := s.dial(node, token, "chat")
		for range 3 {
			s.ask(c, "12345") // 15 units
		}
	}
	for by, key := range map[string]string{"cost": "(pushed)", "caller": "app"} {
		var page string
		e2e.Eventually(t, "90 units for "+key, func() bool {
			var usage client.Usage
			page = s.admin("GET", "usage?by="+by)
			s.check(json.Unmarshal([]byte(page), &usage))
			return slices.ContainsFunc(usage.Rows, func(r client.UsageRow) bool { return strings.Contains(r.Key+r.Rule, key) && r.Charged == "90" })
		}, func() string { return page })
	}
}

// The controller sees what it sees of a crash: no last report, and a port that refuses.
func TestDeadNodeFreesItsSockets(t *testing.T) {
	e2e.Slow(t)
	s := start(t, 2, "websocket: {max_connections: 3}", "")
	s.dial(1)
	s.dial(0)
	s.dial(0)
	s.Relays[0].Cut()
	s.refused(1, "429") // silence is no proof
	ended, cancel := context.WithCancel(s.ctx)
	cancel()
	_ = s.Nodes[0].Stop(ended)
	for range 2 {
		s.Client.Eventually("the room is free", func() bool { _, err := s.try(1); return err == nil })
	}
	s.refused(1, "429")
	if log := s.Log("controller", "control.log"); !strings.Contains(log, "connection refused") {
		t.Fatal(log)
	}
}
