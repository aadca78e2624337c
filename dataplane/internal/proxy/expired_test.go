package proxy

import (
	"testing"
	"time"

	"apiproxy.internal/shared/explain"
)

func TestGatewayTimeoutNamesItsSetting(t *testing.T) {
	for name, row := range map[string]struct{ settings, method string }{
		"timeout.read":  {"timeout: {read: 2s}", "eth_gasPrice"},
		"timeout.total": {"timeout: {total: 2s}", "eth_gasPrice"},
		"trace_timeout": {"timeout: {read: 2s}, trace_timeout: 5s", "debug_traceTransaction"},
	} {
		inBubble(t, name, func(t *testing.T) {
			q := newPresetBench(t, "alchemy, "+row.settings)
			q.script(func(string, int) string {
				time.Sleep(40 * time.Second) // virtual
				return errorReply
			})
			request := &explain.Question{Method: "POST", Target: "/api", Body: call("1", row.method)}
			// The second request waits for the response to the first.
			callers := []*caller{q.launch(request), q.launch(request)}
			for _, c := range callers {
				<-c.done
				c.want(t, 504, c.took.Seconds(), name+" has expired")
			}
			time.Sleep(time.Minute) // virtual: the provider finishes
		})
	}
}
