package forward

import "testing"

// usual is what a program behind a balancer sends.
func usual(t testing.TB) *Request {
	r := &Request{
		Method: []byte("GET"), Host: "api.test", Path: []byte("/v1/x"), BodyLength: NoBody, Credential: compile(t, header),
		Fields: parse(t, "Host: proxy.test", "User-Agent: python-requests/2.32", "Accept-Encoding: gzip, deflate", "Accept: */*",
			"Connection: keep-alive", "Content-Type: application/json", "X-Forwarded-For: 192.0.2.1", "X-Forwarded-Proto: https",
			"X-Real-IP: 192.0.2.1", "X-Client-Version: 7", "Cache-Control: no-cache", "traceparent: 00-1-2-01"),
	}
	r.Filter = RequestFilter(Rules{}, r.Credential, "")
	return r
}

func BenchmarkAppendHead(b *testing.B) {
	r := usual(b)
	var dst []byte
	b.ReportAllocs()
	for b.Loop() {
		dst = AppendHead(dst[:0], r)
	}
}

func BenchmarkAnswerFilter(b *testing.B) {
	fields := parse(b, "Date: x", "Content-Type: application/json", "Content-Length: 5", "Connection: keep-alive", "Cache-Control: max-age=30",
		"ETag: x", "Vary: Accept-Encoding", "X-Request-Id: 7", "CF-Ray: 7", "Server: cloudflare", "X-RateLimit-Remaining: 7", "Access-Control-Allow-Origin: *")
	filter := AnswerFilter(Rules{})
	b.ReportAllocs()
	for b.Loop() {
		for _, f := range fields {
			filter.Passes(f.Name)
		}
	}
}
