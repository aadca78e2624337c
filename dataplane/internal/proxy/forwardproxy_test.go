package proxy

import (
	"net"
	"net/http"
	"net/netip"
	"strings"
	"testing"

	"apiproxy.internal/shared/config"
)

func TestForwardProxyUseGetsTheBaseURL(t *testing.T) {
	for _, row := range []struct {
		line, host     string
		known, outside bool
	}{
		{line: "CONNECT UPSTREAM", host: "UPSTREAM", known: true},
		{line: "GET http://UPSTREAM/v2/own-secret?key=own-secret", host: "UPSTREAM", known: true},
		{line: "GET https://UPSTREAM/v2/own-secret", host: "UPSTREAM", known: true},
		{line: "CONNECT other.test:443", host: "other.test:443"},
		{line: "GET https://other.test/v2/own-secret", host: "other.test"},
		{line: "CONNECT UPSTREAM", host: "UPSTREAM", outside: true},
	} {
		b := newBench(t, func(net.Conn) { t.Error("the upstream was called") }, func(doc *config.Document) {
			second := doc.Providers["api"]
			second.Prefix = "/second/"
			second.Upstream = "http://127.0.0.1:1"
			doc.Providers["second"] = second
			if row.outside {
				doc.Proxy.AllowedIPs = []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")}
			}
		})
		response, body := b.do(strings.ReplaceAll(row.line+" HTTP/1.1\r\nHost: "+row.host+"\r\n\r\n", "UPSTREAM", b.upstream.addr))
		want := "use http://" + b.addr + "/api or http://" + b.addr + "/second as the base URL"
		switch {
		case row.known:
			want = "use http://" + b.addr + "/api as the base URL"
		case row.outside:
			want = "this is not a forward proxy"
		}
		if response.StatusCode != http.StatusBadRequest || !strings.Contains(body, want) || !strings.HasSuffix(response.Header.Get("X-Proxy-Hint"), want) {
			t.Errorf("%+v: %d %v %s", row, response.StatusCode, response.Header, body)
		}
		written := body + b.lines(1)[0]
		if strings.Contains(written, "own-secret") {
			t.Errorf("%+v: the caller's key is in %s", row, written)
		}
	}
}

func TestFullURLWithAProvidersPrefixIsForwarded(t *testing.T) {
	b := newBench(t, replies(nil, okReply), nil)
	response, body := b.do("GET http://" + b.upstream.addr + "/api/prices HTTP/1.1\r\nHost: " + b.upstream.addr + "\r\n\r\n")
	if response.StatusCode != http.StatusOK {
		t.Errorf("%d %s", response.StatusCode, body)
	}
}
