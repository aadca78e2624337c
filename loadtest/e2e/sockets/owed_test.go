package sockets

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/valyala/fasthttp/websocket"
)

const (
	// probe comes back from the provider as its own response, after all that was sent before it.
	probe = `{"id":"probe","result":0}`

	rpcSocket = "protocol: jsonrpc, plan: p, websocket: {}"
	tenUnits  = "plans: {p: {windows: {month: {limit: 10, per: month}}}}"
)

func held(id any) string   { return fmt.Sprintf(`{"id":%v,"method":"held"}`, id) }
func result(id any) string { return fmt.Sprintf(`{"id":%v,"result":1}`, id) }

// largeHeld is too large for the node to keep until its response.
func largeHeld(id int) string {
	return fmt.Sprintf(`{"id":%d,"method":"held","params":["%s"]}`, id, strings.Repeat("0", 100<<10))
}

func batch(from, to int, element func(id any) string) string {
	var all []string
	for id := from; id < to; id++ {
		all = append(all, element(id))
	}
	return "[" + strings.Join(all, ",") + "]"
}

func (s *stand) send(c *websocket.Conn, messages ...string) {
	s.t.Helper()
	for _, m := range messages {
		s.check(c.Write(s.ctx, websocket.MessageText, []byte(m)))
	}
}

// expect reads a message that has all those parts.
func (s *stand) expect(c *websocket.Conn, parts ...string) {
	s.t.Helper()
	_, got, err := c.Read(s.ctx)
	for _, part := range parts {
		if err != nil || !strings.Contains(string(got), part) {
			s.t.Fatalf("got %.300s, %v; want %.300s", got, err, part)
		}
	}
}

func (s *stand) awaitClosing(c *websocket.Conn) {
	s.t.Helper()
	s.Client.Eventually("calls are refused", func() bool { return strings.Contains(s.ask(c, probe), "the socket is closing") })
}

func (s *stand) respond(c *websocket.Conn, response string) {
	s.t.Helper()
	s.provider.Push([]byte(response))
	s.expect(c, response)
}

// drain stops the node in the background. The end of the test waits for that, and checks its error.
func (s *stand) drain() {
	go func() { _ = s.Nodes[0].Stop(context.Background()) }()
}

func (s *stand) replaceKey() {
	s.key.Store("another-provider-key")
	s.check(s.Reload())
}

func TestCallsThatSpendThePeriodGetTheirResponses(t *testing.T) {
	s := start(t, 1, rpcSocket, tenUnits)
	c := s.dial(0)
	for id := range 12 {
		s.send(c, held(id))
	}
	s.expect(c, `"id":10,"error":{"code":-32005`)
	s.expect(c, `"id":11,"error":{"code":-32005`, "the socket is closing", "retry_after")
	for id := range 10 {
		s.respond(c, result(id))
	}
	s.closes(c, 1008, "is used up")
}

func TestOwnCloseWaitsForResponses(t *testing.T) {
	for name, row := range map[string]struct {
		begin func(s *stand)
		code  websocket.StatusCode
	}{
		"drain":        {(*stand).drain, 1001},
		"replaced key": {(*stand).replaceKey, 1012},
		"unpaid push":  {func(s *stand) { s.provider.Push(make([]byte, 2000)) }, 1008},
	} {
		t.Run(name, func(t *testing.T) {
			s := start(t, 1, rpcSocket, "plans: {p: {windows: {month: {limit: 1M, per: month}}, pushed: {per_byte: 1000}}}")
			c := s.dial(0)
			s.send(c, held(1), probe)
			s.expect(c, probe)
			row.begin(s)
			s.awaitClosing(c)
			s.respond(c, result(1))
			s.closes(c, row.code, "")
		})
	}
}

func TestOwnCloseWaitsForEveryKindOfCall(t *testing.T) {
	longID := `"` + strings.Repeat("i", 300) + `"`
	var many, manyResults []string
	for from := 0; from < 9000; from += 100 {
		many, manyResults = append(many, batch(from, from+100, held)), append(manyResults, batch(from, from+100, result))
	}
	for name, row := range map[string]struct{ calls, responses []string }{
		"duplicate ids": {[]string{held(1), held(1), held(1)}, []string{result(1), result(1), result(1)}},
		"large":         {[]string{largeHeld(1)}, []string{result(1)}},
		"long id":       {[]string{held(longID)}, []string{result(longID)}},
		"split batch":   {[]string{batch(0, 3, held)}, []string{result(2), batch(0, 2, result)}},
		"many":          {many, manyResults},
		"notification":  {[]string{`{"method":"held"}`, held(1)}, []string{result(7), result(1)}},
	} {
		t.Run(name, func(t *testing.T) {
			s := start(t, 1, "protocol: jsonrpc, timeout: {read: 5m}, websocket: {}", "")
			c := s.dial(0)
			s.send(c, append(row.calls, probe)...)
			s.expect(c, probe)
			s.replaceKey()
			for _, response := range row.responses {
				s.awaitClosing(c)
				s.respond(c, response)
			}
			s.closes(c, 1012, "replaced")
		})
	}
}

func TestOwnCloseEndsWithTheReadTimeout(t *testing.T) {
	s := start(t, 1, rpcSocket+", timeout: {read: 3s}", tenUnits)
	c := s.dial(0)
	s.send(c, batch(0, 10, held), held(10))
	s.expect(c, `"id":10,"error"`)
	s.expect(c, `[{"jsonrpc"`, `"id":0,"error"`, `"id":9,"error"`, "may have been executed")
	s.closes(c, 1008, "is used up")
}

func TestDrainOutOfTimeStillCloses(t *testing.T) {
	s := start(t, 1, "protocol: jsonrpc, websocket: {}", "")
	c := s.dial(0)
	s.send(c, largeHeld(1), probe)
	s.expect(c, probe)
	ctx, hurry := context.WithCancel(s.ctx)
	defer hurry()
	go func() { _ = s.Nodes[0].Stop(ctx) }()
	s.awaitClosing(c)
	s.Client.Eventually("the refused call is over, so that none is cut off", func() bool { return s.Nodes[0].Status().Nodes[0].InFlight == 0 })
	hurry()
	s.expect(c, `"id":1,"error"`, "may have been executed")
	s.closes(c, 1001, "draining")
}
