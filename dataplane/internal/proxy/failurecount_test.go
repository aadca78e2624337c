package proxy

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/dataplane/internal/outcome"
	"apiproxy.internal/shared/explain"
)

func presetBench(t *testing.T, preset string) *queueBench {
	t.Helper()
	return newQueueBench(t, "providers: {api: {UP, preset: "+preset+"}}")
}

// respondTo gives that response to requests that contain the word, and serves all others.
func (q *queueBench) respondTo(word, response string) {
	q.script(func(request string, _ int) string {
		if strings.Contains(request, word) {
			return response
		}
		return okReply
	})
}

func (q *queueBench) launchCall(method string, n int) *caller {
	body := fmt.Sprintf(`{"jsonrpc":"2.0","id":1,"method":%q,"params":["0x%x"]}`, method, n)
	return q.launch(&explain.Question{Method: "POST", Target: "/api", Body: body})
}

func TestWhatCountsAsOneFailure(t *testing.T) {
	for _, preset := range []string{"zerion", "zerion-developer", "coingecko", "coingecko-demo", "alchemy", "alchemy-free"} {
		for name, row := range map[string]struct {
			setting                             string
			status, requests, targets, failures int
		}{
			"retries":        {"", 502, 4, 4, 4},
			"one page":       {"", 500, 8, 1, 1},
			"pages in turn":  {"", 500, 8, 3, 3},
			"all pages":      {"", 500, 5, 5, 5},
			"another status": {"", 502, 5, 1, 1},
			"switched off":   {", count_500s: per_request", 500, 5, 1, 5},
		} {
			inBubble(t, preset+"/"+name, func(t *testing.T) {
				q := presetBench(t, preset+row.setting)
				q.respondTo("/broken", says(row.status, "", "{}"))
				for i := range row.requests {
					c := q.start(numbered("/api/broken", i%row.targets))
					<-c.done
					if c.status != row.status {
						t.Fatalf("request %d: status %d", i, c.status)
					}
					time.Sleep(time.Second) // virtual
					if row.setting == "" && i >= 5 {
						time.Sleep(time.Second) // virtual: the page's own breaker may be open until its next probe
					}
				}
				if got := q.snap.Plans[0].Breaker.Stats(q.proxy.Clock()).Failures; got != row.failures {
					t.Errorf("%d failures, want %d", got, row.failures)
				}
				if got := strings.Count(strings.Join(q.lines(row.requests), ""), outcome.Upstream5xx.String()); got != row.requests {
					t.Errorf("%d errors are recorded, want %d", got, row.requests)
				}
				if row.failures == 5 {
					q.start("/api/other").want(t, 503, 0, "circuit_breaker")
					time.Sleep(30 * time.Second) // virtual
				}
				q.start("/api/other").want(t, 200, 0)
			})
		}
	}
}

func TestSlowTracesGetTheirTime(t *testing.T) {
	for _, preset := range []string{"alchemy", "alchemy-payg", "alchemy-payg, hedge: {after: 20s}"} {
		inBubble(t, preset, func(t *testing.T) {
			q := presetBench(t, preset+", retry: {times: 0}")
			q.script(func(request string, _ int) string {
				if strings.Contains(request, "debug_") {
					select {
					case <-time.After(300 * time.Second):
					case <-t.Context().Done():
					}
				}
				return says(200, "", `{"jsonrpc":"2.0","id":1,"result":"0x1"}`)
			})
			q.launchCall("net_peerCount", 0).want(t, 200, 0) // A trace reuses this connection.
			var traces []*caller
			for i := range 5 {
				traces = append(traces, q.launchCall("debug_traceBlockByNumber", i))
			}
			for _, c := range traces {
				c.want(t, 200, 300)
			}
			q.launchCall("net_peerCount", 1).want(t, 200, 0)
			silent := q.launchCall("debug_getRawBlock", 0)
			<-silent.done
			if silent.status != 504 || silent.took > time.Minute {
				t.Errorf("a call that is no trace: %d after %v", silent.status, silent.took)
			}
		})
	}
}
