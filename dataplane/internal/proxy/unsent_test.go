package proxy

import (
	"cmp"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/testkit/waittest"
)

func parsedAs(t *testing.T, text string) func(*config.Document) {
	return func(doc *config.Document) {
		parsed, _, err := config.Parse([]byte(strings.ReplaceAll(text, "UP", doc.Providers["api"].Upstream)))
		if err != nil {
			t.Fatal(err)
		}
		*doc = *parsed
	}
}

// The node does not trust the first upstream's certificate.
func TestFailureBeforeTheFirstByteGoesToTheNextUpstream(t *testing.T) {
	untrusted := httptest.NewTLSServer(http.NotFoundHandler())
	defer untrusted.Close()
	b := newBench(t, replies(nil, okReply), parsedAs(t, `rate_limit: {}
plans: {p: {windows: {day: {limit: 1000, per: day}}}}
providers: {api: {upstream: "`+untrusted.URL+`", auth: {type: none}, plan: p, retry: {times: 0}, accounts: {main: {}, spare: {upstream: "UP"}}}}`))
	for _, size := range []int{0, 10, 200_000} {
		request := fmt.Sprintf("POST /api/x HTTP/1.1\r\nHost: proxy\r\nContent-Length: %d\r\n\r\n%s", size, strings.Repeat("x", size))
		if resp, body := b.do(request); resp.StatusCode != 200 {
			t.Errorf("a body of %d bytes: %d %s", size, resp.StatusCode, body)
		}
	}
}

func (b *bench) logged() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.logs)
}

// The end of the connection waits behind the body, so the node has to read that while it waits.
func TestCallerThatLeftWithALargeBodyIsNotSent(t *testing.T) {
	for _, leaves := range []bool{true, false} {
		turn := map[bool]string{true: "1m", false: "1s"}[leaves] // Who has left does not stay in the queue until then.
		b := newBench(t, replies(nil, okReply), parsedAs(t, `rate_limit: {}
plans: {p: {windows: {short: {limit: 1, per: `+turn+`}, day: {limit: 1000, per: day}}}}
providers: {api: {upstream: "UP", auth: {type: none}, plan: p, max_wait: 2m, cache_mode: "off"}}`))
		b.get("/api/first")
		c, err := net.Dial("tcp", b.addr)
		if err != nil {
			t.Fatal(err)
		}
		const size = 1 << 20
		_, _ = io.WriteString(c, fmt.Sprintf("POST /api/x HTTP/1.1\r\nHost: proxy\r\nContent-Length: %d\r\n\r\n%s", size, strings.Repeat("x", size)))
		want := `"status":200,`
		if leaves {
			_ = c.Close()
			want = `"attempts":0,`
			waittest.Until(t, "the request is logged", func() bool {
				b.clients.Sweep()
				return b.logged() >= 2
			})
		}
		if line := b.lines(2)[1]; !strings.Contains(line, want) {
			t.Errorf("leaves %v: no %s in %s", leaves, want, line)
		}
		_ = c.Close()
	}
}

func TestRetryAfterOfAClosure(t *testing.T) {
	for name, tc := range map[string]struct {
		signal, field string
		least, most   time.Duration
	}{
		"a guess":                  {"else: 1h", "", time.Second, 5 * time.Second},
		"a guess beside a wait":    {"else: 1h", "Retry-After: 90", 89 * time.Second, 90 * time.Second},
		"stated":                   {"until: {header: retry-after}, else: 1h", "Retry-After: 7200", 7199 * time.Second, 7200 * time.Second},
		"the end of a spent month": {"", "", 24 * time.Hour, 31 * 24 * time.Hour},
	} {
		inBubble(t, name, func(t *testing.T) {
			q := newQueueBench(t, `providers: {api: {UP, plan: p, retry: {times: 0}}}
plans: {p: {windows: {month: {limit: 1000, per: month}}, signals: [{status: 429, means: spent, window: month, `+tc.signal+`}]}}`)
			q.script(func(string, int) string { return reply("429 Too Many Requests", "", cmp.Or(tc.field, jsonType)) })
			for range 2 {
				if got := q.start("/api/x").retryAfter(); got < tc.least || got > tc.most {
					t.Errorf("Retry-After is %v", got)
				}
			}
		})
	}
}
