package node

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"apiproxy.internal/shared/explain"
)

// The admin port of a node answers as a controller does, but only to its own machine.
func TestExplainAtTheAdminPort(t *testing.T) {
	b := start(t, func(o *Options) { o.AdminListen = "127.0.0.1:0" })
	ask := func(method, url, body string, header ...string) (int, string) {
		t.Helper()
		req, _ := http.NewRequest(method, url, strings.NewReader(body))
		for i := 0; i < len(header); i += 2 {
			req.Header.Set(header[i], header[i+1])
		}
		resp, err := b.client.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		text, _ := io.ReadAll(resp.Body)
		return resp.StatusCode, string(text)
	}
	ask("GET", b.url("/nobody"), "", "X-Request-ID", "lost")
	admin := "http://" + b.AdminAddr().String() + explain.Path
	for _, row := range []struct {
		method, url, body string
		header            []string
		status            int
		want              string
	}{
		{"GET", admin + "?request_id=lost", "", nil, 200, `"cause":"no provider has a prefix that matches this path"`},
		{"GET", admin + "?request_id=other", "", nil, 404, "No node has a record of"},
		{"GET", admin, "", nil, 404, "No node has a record of"},
		{"POST", admin, `{"target":"/up/a"}`, nil, 200, "no limit or rule stops it"},
		{"POST", admin, `{"target":"/up/a","from":"me"}`, nil, 400, "is not an IP address"},
		{"POST", admin, `target`, nil, 400, "does not describe a request"},
		{"POST", admin, ``, nil, 400, "does not describe a request"},
		{"PUT", admin, `{}`, nil, 405, ""},
		{"GET", admin + "?request_id=lost", "", []string{"X-Forwarded-For", "203.0.113.7"}, 403, "local requests only"},
		{"POST", admin, `{"target":"/up/a"}`, []string{"Origin", "https://example.com"}, 403, "local requests only"},
		{"GET", b.url(explain.Path) + "?request_id=lost", "", nil, 404, `"error_type":"not_found"`}, // callers are not answered
	} {
		if status, body := ask(row.method, row.url, row.body, row.header...); status != row.status || !strings.Contains(body, row.want) {
			t.Errorf("%s %s %s %v: %d %s, want %d %s", row.method, row.url, row.body, row.header, status, body, row.status, row.want)
		}
	}
}
