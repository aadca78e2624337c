package proxy

import (
	"strings"
	"testing"

	"apiproxy.internal/shared/config"
)

func TestInterimResponsesPass(t *testing.T) {
	const hints = "HTTP/1.1 103 Early Hints\r\nLink: </api/a.css>; rel=preload\r\n"
	const final = "HTTP/1.1 200 OK\r\nX-Final: 1\r\nContent-Length: 2\r\n\r\nok"
	b := newBench(t, replies(nil, "HTTP/1.1 100 Continue\r\n\r\n"+strings.Replace(hints, "/api", "", 1)+"Connection: X-Hop\r\nX-Hop: 1\r\nX-Echo: canary-key-1234\r\n\r\nHTTP/1.1 102 Processing\r\nContent-Length: 0\r\n\r\n"+final),
		func(doc *config.Document) { doc.Proxy.CacheSize = 0 })
	want := hints + "X-Echo: redacted\r\n\r\nHTTP/1.1 102 Processing\r\n\r\nHTTP/1.1 200 OK\r\nX-Final: 1\r\n"
	if got := b.raw("GET /api/x" + closing); !strings.HasPrefix(got, want) || !strings.HasSuffix(got, "\r\n\r\nok") {
		t.Errorf("got\n%s", got)
	}
	// Behind an answer on the same connection, and before the next one.
	two := "GET /api/x HTTP/1.1\r\nHost: proxy\r\n\r\nGET /api/y" + closing
	if got := b.raw(two); strings.Count(got, "\r\n\r\nok"+hints) != 1 || strings.Count(got, hints) != 2 {
		t.Errorf("two requests:\n%s", got)
	}
	if got := b.raw("GET /api/x HTTP/1.0\r\n\r\n"); !strings.HasPrefix(got, "HTTP/1.1 200 OK\r\nX-Final: 1\r\n") {
		t.Errorf("an HTTP/1.0 client got\n%s", got)
	}
}
