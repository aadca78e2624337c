package proxy

import (
	"strings"
	"testing"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/explain"
)

func TestWhichPagesMayCall(t *testing.T) {
	const browser = "User-Agent: Mozilla/5.0|Accept-Language: en"
	const navigation = browser + "|Upgrade-Insecure-Requests: 1"
	known, _, err := config.Parse([]byte("callers: {shop: {tokens: [{value_env: KEY_SHOP}]}, local: {addresses: [0.0.0.0/0]}}"))
	if err != nil {
		t.Fatal(err)
	}
	b := newCachedBench(t, func(doc *config.Document) {
		doc.Callers = known.Callers
		doc.Proxy.CORS = &config.CORS{Origins: []string{"https://app.example", "http://localhost:3000"}}
	})
	b.answer(reply("200 OK", "{}", "Access-Control-Allow-Origin: *"))
	for _, row := range []struct {
		host, fields string
		status       int
		grant        string
	}{
		{"127.0.0.1:8080", "Origin: https://app.example|Sec-Fetch-Site: cross-site", 200, "https://app.example"},
		{"[::1]:8080", "Origin: http://localhost:3000", 200, "http://localhost:3000"},
		{"127.0.0.1:8080", "Accept: */*", 200, ""},
		{"127.0.0.1:8080", "Origin: http://127.0.0.1:8080", 200, ""},
		{"127.0.0.1:8080", "Sec-Fetch-Site: none", 200, ""},
		{"127.0.0.1:8080", "Origin: http://127.0.0.1:9000", 403, ""},
		{"127.0.0.1:8080", "Origin: https://app.example.test", 403, ""},
		{"127.0.0.1:8080", "Origin: null", 403, ""},
		{"127.0.0.1:8080", "Sec-Fetch-Site: cross-site", 403, ""},
		{"127.0.0.1:8080", "Sec-Fetch-Site: same-site", 403, ""},
		{"other.example:8080", "Origin: http://other.example:8080", 403, ""},
		{"api.app.example", "Origin: https://app.example|Sec-Fetch-Site: same-site", 200, "https://app.example"},
		{"api.app.example", "Referer: https://app.example/", 403, ""},
		{"other.example:8080", "User-Agent: Mozilla/5.0", 403, ""},
		{"other.example:8080", "Accept-Language: *|Sec-Fetch-Mode: cors", 200, ""},
		{"127.0.0.1:8080", "Sec-Fetch-Site: none|Sec-Purpose: prefetch", 403, ""},
		{"127.0.0.1:8080", browser, 200, ""},
		{"0.0.0.0:8080", "User-Agent: Mozilla/5.0", 200, ""},
		{"0.0.0.0:8080", navigation, 403, ""},
		{"[::ffff:7f00:1]:8080", navigation, 403, ""},
		{"laptop:8080", navigation, 200, ""},
		{"laptop:8080", navigation + "|Referer: http://other.example/", 403, ""},
		{"laptop:8080", browser, 403, ""},
		{"laptop:8080", browser + "|Referer: http://laptop:8080/page", 200, ""},
		{"other.example:8080", "Origin: http://other.example:8080|X-Proxy-Token: secret-shop", 200, ""},
		{"other.example:8080", browser + "|Authorization: Bearer secret-shop", 200, ""},
		{"other.example:8080", browser + "|X-Proxy-Token: wrong", 403, ""},
		{"other.example:8080", "Origin: https://third.example|X-Proxy-Token: secret-shop", 403, ""},
		{"other.example:8080", "Sec-Fetch-Site: cross-site|X-Proxy-Token: secret-shop", 403, ""},
		{"app.example:8080", "User-Agent: Mozilla/5.0", 200, ""},
		{"127.0.0.1:8080", "Origin: https://app.example|Content-Length: 99999999", 413, "https://app.example"},
	} {
		response, body := b.do("GET /api/x HTTP/1.1\r\nHost: " + row.host + "\r\n" + strings.ReplaceAll(row.fields, "|", "\r\n") + "\r\n\r\n")
		grant := strings.Join(response.Header.Values("Access-Control-Allow-Origin"), " ")
		if response.StatusCode != row.status || grant != row.grant || (row.status == 403 && !strings.Contains(body, "proxy.cors.origins")) {
			t.Errorf("%+v: %d, grant %q, %s", row, response.StatusCode, grant, body)
		}
	}
}

func (q *queueBench) preflight(origin string) *caller {
	return q.launch(&explain.Question{Method: "OPTIONS", Target: "/api/x", Fields: []string{
		"Origin: " + origin, "Access-Control-Request-Method: POST", "Access-Control-Request-Headers: authorization",
	}})
}

func TestNodeGrantsPreflights(t *testing.T) {
	inBubble(t, "without a token", func(t *testing.T) {
		q := newQueueBench(t, `
proxy: {cors: {origins: ["https://app.example"]}, unknown_callers: refuse}
callers: {shop: {tokens: [{value_env: KEY_SHOP}]}}
providers: {api: {UP, preset: coingecko-demo}}`)
		q.preflight("https://app.example").want(t, 204, 0, "Allow-Origin: https://app.example", "Allow-Methods: POST", "Allow-Headers: authorization")
		q.preflight("https://other.example").want(t, 403, 0, "proxy.cors.origins")
		q.fetch("/api/x", "Origin: https://app.example").want(t, 401, 0, "Allow-Origin: https://app.example", ", WWW-Authenticate")
		q.wantPaid(0)
	})
}

func TestForwardedPreflightChangesNothing(t *testing.T) {
	for _, status := range []int{204, 401, 429, 503} {
		inBubble(t, numbered("status ", status), func(t *testing.T) {
			q := newPresetBench(t, "zerion-demo, show_account: true")
			q.script(func(request string, _ int) string {
				if strings.Contains(request, "Authorization: Basic") {
					return okReply
				}
				return says(status, "RateLimit-Org-Day-Limit: 1\r\nRateLimit-Org-Day-Remaining: 0\r\nRateLimit-Org-Day-Reset: 900", "")
			})
			for range 10 {
				q.preflight("https://app.example").want(t, status, 0)
			}
			q.fetch("/api/x").want(t, 200, 0)
			q.wantPaid(11)
		})
	}
	inBubble(t, "within the rate limits", func(t *testing.T) {
		q := newQueueBench(t, "rate_limit: {per_provider: {api: {rate: 1, burst: 1}}}\nproviders: {api: {UP, preset: alchemy-free}}")
		q.preflight("https://app.example").want(t, 200, 0)
		q.preflight("https://app.example").want(t, 200, 1)
		if !strings.HasPrefix(q.paths(), "/v2/canary-key-1234/x") {
			t.Errorf("the URL lacks its key: %s", q.paths())
		}
	})
}
