package sockets

import (
	"strings"
	"testing"
)

func TestRulesApplyToEachCall(t *testing.T) {
	s := start(t, 1, "protocol: jsonrpc, websocket: {}", "callers: {anonymous: {allow: {api: [{rpc: eth_*}]}, deny: {api: [{rpc: eth_sign}]}}}")
	c := s.dial(0)
	for message, want := range map[string]string{
		`{"id":1,"method":"eth_sign"}`:                             "callers.anonymous.deny.api[0]",
		`[{"id":1,"method":"eth_call"},{"id":2,"method":"other"}]`: "permits element 2 of the batch",
		`{"id":1,"method":"eth_call","method":"eth_sign"}`:         "cannot be checked",
	} {
		if got := s.ask(c, message); !strings.Contains(got, want) || !strings.Contains(got, `"error_type":"forbidden"`) {
			t.Errorf("%s: %s", message, got)
		}
	}
	// The provider echoes, so a refused call that had reached it would be read here.
	const permitted = `{"id":3,"method":"eth_call"}`
	if got := s.ask(c, permitted); got != permitted {
		t.Errorf("got %s", got)
	}
}

func TestDeniedMessageClosesTheSocket(t *testing.T) {
	s := start(t, 1, "websocket: {}", "callers: {anonymous: {deny: {api: [{http_method: POST, request_json: {at: model, is: big}}]}}}")
	for message, reason := range map[string]string{`{"model":"big"}`: "denies", "no JSON": "cannot be checked"} {
		c := s.dial(0)
		if got := s.ask(c, `{"model":"small"}`); got != `{"model":"small"}` {
			t.Errorf("got %s", got)
		}
		s.send(c, message)
		s.closes(c, 1008, reason)
	}
	s.Client.Eventually("the log has both refusals", func() bool { return strings.Count(s.Log("node-1", "access.log"), `"status":403`) == 2 })
}

func TestDeniedHandshake(t *testing.T) {
	s := start(t, 1, "websocket: {}", `callers: {anonymous: {deny: {api: [{header: "upgrade: websocket"}]}}}`)
	s.refused(0, "403")
}

func TestUnpricedSocket(t *testing.T) {
	const budget = "budgets: {api: {day: {limit: 10, per: day}}}"
	s := start(t, 1, "plan: p, websocket: {}", `
plans: {p: {windows: {month: {limit: 100, per: month}}, costs: [{http_method: GET, header: "Upgrade: websocket", unpriced: true, cost: 6}]}}
callers: {anonymous: {`+budget+`}, app: {tokens: [{value_env: TOKEN}], allow_unpriced: true, `+budget+`}}`)
	s.refused(0, "403")
	if got := s.ask(s.dial(0, "key."+token, "chat"), "hello"); got != "hello" {
		t.Errorf("got %s", got)
	}
	s.refused(0, "429", "key."+token, "chat") // The first handshake has cost what its rule names.
}
