package proxy

import (
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/shared/config"
)

// raw sends a request that ends its connection and returns every byte of the answer.
func (b *bench) raw(request string) string {
	b.t.Helper()
	conn, err := net.Dial("tcp", b.addr)
	if err != nil {
		b.t.Fatal(err)
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(time.Minute))
	if _, err := io.WriteString(conn, request); err != nil {
		b.t.Fatal(err)
	}
	answer, err := io.ReadAll(conn)
	if err != nil {
		b.t.Fatal(err)
	}
	return string(answer)
}

const closing = " HTTP/1.1\r\nHost: proxy\r\nConnection: close\r\n\r\n"

// Every field line of a provider reaches the caller as it was sent and in its order,
// those too that fasthttp has opinions of; from a copy as well.
func TestFieldLinesPassAsTheyCame(t *testing.T) {
	lines := "date: Mon, 23 Nov 2026 00:00:00 GMT\r\n" +
		"Server: one\r\nSERVER: two\r\n" +
		"Content-Encoding: gzip\r\nContent-Encoding: br\r\n" +
		"content-type: a/b\r\nContent-Type: c/d\r\n" +
		"Set-Cookie: a=1\r\nX-Between: 1\r\nSet-Cookie: b=2\r\nSet-Cookie: a=3\r\n" +
		"Content-Language: \r\nWarning: 199 - \"\xe9\"\r\n"
	for name, tc := range map[string]struct{ head, framing, body string }{
		"in one piece": {"HTTP/1.1 200 OK\r\n", "Content-Length: 2\r\n\r\nok", "ok"},
		"streamed":     {"HTTP/1.1 200 OK\r\n", "Transfer-Encoding: chunked\r\n\r\n2\r\nok\r\n0\r\n\r\n", "2\r\nok\r\n0\r\n\r\n"},
		"no content":   {"HTTP/1.1 204 No Content\r\n", "\r\n", ""},
		"not modified": {"HTTP/1.1 304 Not Modified\r\n", "\r\n", ""},
		"an error":     {"HTTP/1.1 404 Not Found\r\n", "Content-Length: 2\r\n\r\nok", "ok"},
		"unregistered": {"HTTP/1.1 299 Whatever\r\n", "Content-Length: 2\r\n\r\nok", "ok"},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBench(t, replies(nil, tc.head+lines+tc.framing), nil)
			got := b.raw("GET /api/x" + closing)
			head, body, _ := strings.Cut(got, "\r\n\r\n")
			if !strings.Contains(head+"\r\n", "\r\n"+lines) || strings.Count(strings.ToLower(head), "\r\ndate:") != 1 || body != tc.body || got[:12] != tc.head[:12] {
				t.Errorf("got\n%s", got)
			}
		})
	}
	t.Run("an HTTP/1.0 client", func(t *testing.T) {
		b := newBench(t, replies(nil, "HTTP/1.1 200 OK\r\n"+lines+"Transfer-Encoding: chunked\r\n\r\n2\r\nok\r\n0\r\n\r\n"), nil)
		if got := b.raw("GET /api/x HTTP/1.0\r\n\r\n"); !strings.Contains(got, "\r\n"+lines) || !strings.HasSuffix(got, "\r\n\r\nok") {
			t.Errorf("got\n%s", got)
		}
	})
}

// A copy has the Date of the answer that was stored: who computes its age from Date
// and Age would else count it twice.
func TestDateIsTheOrigins(t *testing.T) {
	made := time.Now().Add(-3 * time.Second).UTC().Format("Mon, 02 Jan 2006 15:04:05 GMT")
	c := newCachedBench(t, func(*config.Document) {})
	c.answer("HTTP/1.1 200 OK\r\nDate: " + made + "\r\nCache-Control: max-age=60\r\nServer: a\r\nServer: b\r\nContent-Length: 2\r\n\r\nok")
	for _, hit := range []bool{false, true} {
		resp, body := c.get("/api/x")
		if dates := resp.Header.Values("Date"); len(dates) != 1 || dates[0] != made || strings.Join(resp.Header.Values("Server"), "|") != "a|b" || body != "ok" {
			t.Errorf("hit %v: %v %q", hit, resp.Header, body)
		}
		if hit != (c.asked.Load() == 1 && resp.Header.Get("X-Cache-Age") != "") {
			t.Errorf("hit %v: asked %d times, %v", hit, c.asked.Load(), resp.Header)
		}
	}
}

// A client that is sure of HTTP/2 reads why it is refused: the connection is not reset
// over the frames that follow.
func TestHTTP2IsRefusedReadably(t *testing.T) {
	b := newBench(t, replies(nil, ""), nil)
	got := b.raw("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + strings.Repeat("\x00", 100))
	if !strings.HasPrefix(got, "HTTP/1.1 400 ") || !strings.Contains(got, "HTTP/2 is not supported") {
		t.Errorf("got %q", got)
	}
}

// What has no Date gets one: an answer whose provider has no clock, a refusal.
func TestMissingDate(t *testing.T) {
	b := newBench(t, replies(nil, "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok"), nil)
	for _, path := range []string{"/api/x", "/nowhere"} {
		resp, _ := b.get(path)
		dates := resp.Header.Values("Date")
		if len(dates) != 1 {
			t.Fatalf("%s: %v", path, resp.Header)
		}
		if date, err := time.Parse("Mon, 02 Jan 2006 15:04:05 GMT", dates[0]); err != nil || time.Since(date).Abs() > time.Minute {
			t.Errorf("%s: %q %v", path, dates, err)
		}
	}
}

// fasthttp adds no field of its own to a refusal, wherever that is made.
func TestRefusalsHaveEachFieldOnce(t *testing.T) {
	b := newBench(t, replies(nil, okReply), func(doc *config.Document) { doc.Server.BodyTimeout = config.Duration(time.Millisecond) })
	for raw, status := range map[string]int{
		"nonsense\r\n\r\n":      400,
		request("GET /nowhere"): 404,
		request("PUT /nowhere", "Content-Length: 5", "Expect: 100-continue"): 404,
		request("PUT /api/x", "Content-Length: 5", "Expect: 100-continue"):   408,
		request("PUT /api/x", "Content-Length: 5"):                           408,
	} {
		resp, _ := b.do(raw)
		if h := resp.Header; resp.StatusCode != status || len(h["Date"]) != 1 || len(h["Content-Type"]) != 1 || len(h["X-Proxy-Request-Id"]) != 1 {
			t.Errorf("%q: %d %v", raw, resp.StatusCode, h)
		}
	}
}
