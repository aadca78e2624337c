package sockets

import (
	"fmt"
	"strings"
	"testing"

	"github.com/valyala/fasthttp/websocket"

	"apiproxy.internal/loadtest/e2e"
)

// blocked returns a socket whose call with the id 0 waits for quota for longer than a test lasts.
func blocked(t *testing.T) (*stand, *websocket.Conn) {
	s := start(t, 1, rpcSocket+", max_wait: 5m", "plans: {p: {windows: {slow: {limit: 1, per: 4m}}}}")
	c := s.dial(0)
	s.send(c, probe)
	s.expect(c, probe)
	s.send(c, held(0))
	s.Client.Eventually("the call waits", func() bool {
		return e2e.Series(t, s.Client.Get(s.URL(0)+"/metrics").Body)[`api_proxy_waiting_requests{provider="api"}`] == 1
	})
	return s, c
}

func TestControlFramesPassWaitingCalls(t *testing.T) {
	s, c := blocked(t)
	s.send(c, held(1), held(2))
	go func() {
		for {
			if _, _, err := c.Read(s.ctx); err != nil {
				return
			}
		}
	}()
	s.check(c.Ping(s.ctx))
	s.check(c.Close(s.ctx, 4001, "done"))
	s.Client.Eventually("the log has the close, and only the first call was sent", func() bool {
		return strings.Contains(s.Log("node-1", "access.log"), `"closed_by":"client","messages_in":1,`)
	})
}

func TestCallsBeforeACloseFrameAreSent(t *testing.T) {
	s := start(t, 1, "protocol: jsonrpc, websocket: {}", "rate_limit: {global: {rate: 10000, burst: 10000}, per_ip: {rate: 10000, burst: 10000}}")
	c := s.dial(0)
	for id := range 5000 { // more than the queue holds, but none waits for quota
		s.send(c, held(id))
	}
	s.check(c.Close(s.ctx, 1000, ""))
	s.Client.Eventually("the log has the close", func() bool {
		return strings.Contains(s.Log("node-1", "access.log"), `"closed_by":"client","messages_in":5000,`)
	})
}

func TestQueueIsBoundedAndGetsErrorsAtAClose(t *testing.T) {
	for name, row := range map[string]struct {
		call func(id int) string
		fit  int
	}{
		"count": {func(id int) string { return held(id) }, 4096},
		"bytes": {largeHeld, 40},
	} {
		t.Run(name, func(t *testing.T) {
			s, c := blocked(t)
			for id := range row.fit + 1 {
				s.send(c, row.call(id+1))
			}
			s.expect(c, fmt.Sprintf(`"id":%d,"error":{"code":-32005`, row.fit+1), "too many calls are waiting")
			s.drain()
			for id := range row.fit + 1 {
				s.expect(c, fmt.Sprintf(`"id":%d,"error"`, id))
			}
			s.closes(c, 1001, "draining")
		})
	}
}

// Each call is next in line for only 200 ms, but the last one would wait for 11 s in all.
func TestMaxWaitCountsFromArrival(t *testing.T) {
	const calls = 60
	s := start(t, 1, rpcSocket+", max_wait: 500ms", "plans: {p: {windows: {second: {limit: 5, per: 1s, shape: bucket}}}}")
	c := s.dial(0)
	for id := range calls {
		s.send(c, result(id))
	}
	refused, last := 0, -1
	for range calls {
		_, got, err := c.Read(s.ctx)
		s.check(err)
		if strings.Contains(string(got), `"error":{"code":-32005`) {
			refused++
			continue
		}
		var id int
		_, err = fmt.Sscanf(string(got), `{"id":%d,"result":1}`, &id)
		if err != nil || id <= last {
			t.Fatalf("%s came after %d", got, last)
		}
		last = id
	}
	if refused == 0 || refused == calls {
		t.Fatalf("%d of %d calls were refused", refused, calls)
	}
}
