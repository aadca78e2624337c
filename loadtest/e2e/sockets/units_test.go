package sockets

import (
	"fmt"
	"strings"
	"testing"

	"github.com/valyala/fasthttp"
	"github.com/valyala/fasthttp/websocket"
)

// The first account has no key, so the spare serves.
func TestBudgetPaysPushedMessagesInOneUnit(t *testing.T) {
	for _, price := range []string{"", "pushed: {per_message: 1}, ", "pushed: {per_message: 500}, "} {
		t.Run(price, func(t *testing.T) {
			plans := "plans: {p: {unit: CU, windows: {month: {limit: 1M, per: month}}, pushed: {per_message: 12}}, other: {" + price + "windows: {month: {limit: 1M, per: month}}}}\n"
			s := start(t, 1, "websocket: {}, accounts: {a: {plan: p, keys: [{value_file: /nonexistent/key}]}, b: {plan: other, keys: [{value_env: KEY}]}}",
				plans+fmt.Sprintf(oneCaller, ", budgets: {api: {month: {limit: 60, per: month}}}"))
			c := s.dial(0, token, "chat")
			for range 5 {
				s.ask(c, "hi")
			}
			s.send(c, "hi")
			s.closes(c, 1008, "app")
		})
	}
}

func TestBatchOnASocketStaysWithinTheUsersBurst(t *testing.T) {
	s := start(t, 1, rpcSocket+", per_user: {rate: 1/h, burst: 5}", tenUnits)
	var header fasthttp.RequestHeader
	header.Set("X-Forwarded-User", "ann")
	c, err := websocket.Dial(s.ctx, "ws"+strings.TrimPrefix(s.URL(0), "http")+"/api/", &websocket.DialOptions{Header: &header})
	s.check(err)
	defer c.CloseNow()
	s.send(c, batch(0, 6, held))
	s.expect(c, `"id":5`, "over_plan", "send fewer calls")
	s.send(c, probe)
	s.expect(c, probe)
}
