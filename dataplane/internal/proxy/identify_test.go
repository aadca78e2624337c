package proxy

import (
	"encoding/json"
	"fmt"
	"math"
	"net/netip"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/explain"
	"apiproxy.internal/shared/wire"
)

const (
	shopToken   = config.TokenPrefix + "AAAAAAAAAAAAAAAAAAAAAAAAAA"
	secondToken = config.TokenPrefix + "BBBBBBBBBBBBBBBBBBBBBBBBBB"
	otherToken  = config.TokenPrefix + "CCCCCCCCCCCCCCCCCCCCCCCCCC"
	wrongToken  = config.TokenPrefix + "DDDDDDDDDDDDDDDDDDDDDDDDDD"
	jobToken    = "secret-job" // of the variable KEY_JOB
)

func withCallers(doc *config.Document) {
	doc.Proxy.UnknownCallers = config.UnknownRefuse
	doc.Callers = map[string]*config.Caller{
		"shop":   {Tokens: []config.Token{config.HashedToken("a", shopToken), config.HashedToken("b", secondToken)}},
		"job":    {Tokens: []config.Token{{Value: &config.SecretRef{Env: "KEY_JOB"}}}},
		"other":  {Tokens: []config.Token{config.HashedToken("a", otherToken)}, Providers: &[]string{}},
		"office": {Addresses: []netip.Prefix{netip.MustParsePrefix("10.2.0.0/16")}},
	}
}

func showsToken(text string) bool {
	return strings.Contains(text, config.TokenPrefix) || strings.Contains(text, jobToken)
}

func TestCallersAreIdentifiedBeforeTheCache(t *testing.T) {
	t.Parallel()
	b := newCachedBench(t, withCallers)
	b.script.Store(new(func(request string) string {
		if showsToken(request) || !strings.HasPrefix(request, "GET /x HTTP") {
			t.Errorf("the provider got %s", request)
		}
		return reply("200 OK", "stored", "Cache-Control: max-age=60")
	}))
	for i, c := range []struct {
		target, field string
		status        int
		caller        string
	}{
		{"/api/x?proxy_token=" + shopToken, "X-Request-ID: " + shopToken, 200, "shop"},
		{"/api/x", "X-Proxy-Token: " + secondToken, 200, "shop"},
		{"/api/x", "Authorization: Bearer " + jobToken, 200, "job"},
		{"/api/x", "X-Key: " + jobToken + "\r\nUser-Agent: " + jobToken, 200, "job"},
		{"/api/x", "Authorization: Bearer dummy", 401, ""},
		{"/api/x", "X-Key: " + wrongToken, 401, ""},
		{"/api/x/" + shopToken, "X-Proxy-Token: " + shopToken, 401, ""},
		{"/api/x", "X-Proxy-Token: " + otherToken, 403, "other"},
		{"/" + shopToken, "User-Agent: " + shopToken, 404, ""},
	} {
		resp, body := b.do("GET " + c.target + " HTTP/1.1\r\nHost: proxy\r\n" + c.field + "\r\n\r\n")
		var logged struct{ Caller string }
		line := b.lines(i + 1)[i]
		if err := json.Unmarshal([]byte(line), &logged); err != nil || resp.StatusCode != c.status || logged.Caller != c.caller {
			t.Errorf("%+v: %d %s, logged as %s (%v)", c, resp.StatusCode, body, line, err)
		}
		if i > 0 && c.status == 200 && !strings.Contains(line, `"cache":"hit"`) {
			t.Errorf("%+v has a cache key of its own: %s", c, line)
		}
		if c.status == 401 && (resp.Header.Get("WWW-Authenticate") == "" || !strings.Contains(body, `"error_type":"unauthorized"`)) {
			t.Errorf("%+v: %v %s", c, resp.Header, body)
		}
		if all := fmt.Sprint(resp.Header, body, line, b.proxy.Explain(resp.Header.Get("X-Proxy-Request-ID"))); showsToken(all) {
			t.Errorf("%+v shows a token: %s", c, all)
		}
	}
}

// previewed is the status and the caller of a request; status 0 = it would be sent.
func previewed(t *testing.T, b *bench, token, from string) string {
	t.Helper()
	q := &explain.Question{Target: "/api/x", From: from}
	if token != "" {
		q.Target += "?proxy_token=" + token
	}
	r, err := b.proxy.Preview(q)
	if err != nil || showsToken(fmt.Sprint(r)) {
		t.Fatal(r, err)
	}
	return fmt.Sprint(r.Status, " ", r.Caller)
}

func TestAddressesAndAnonymous(t *testing.T) {
	t.Parallel()
	b := newBench(t, fixedUpstream(jsonReply), func(doc *config.Document) { withCallers(doc); doc.Proxy.UnknownCallers = config.UnknownAllow })
	for _, c := range [][3]string{
		{"", "10.2.3.4", "0 office"}, {"", "10.3.0.1", "0 anonymous"}, {shopToken, "10.2.3.4", "0 shop"}, {wrongToken, "10.2.3.4", "401 "},
	} {
		if got := previewed(t, b, c[0], c[1]); got != c[2] {
			t.Errorf("%q: %s", c, got)
		}
	}
	b = newBench(t, fixedUpstream(jsonReply), func(doc *config.Document) { doc.Proxy.UnknownCallers = config.UnknownRefuse })
	if got := previewed(t, b, "", ""); got != "401 " {
		t.Errorf("refuse without callers: %s", got)
	}
}

func TestDisabledCallersAndTokens(t *testing.T) {
	t.Parallel()
	id := func(token string) string { return config.HashedToken("", token).ID() }
	for name, want := range map[string]string{
		wire.CallerClosure("shop"):        "401 shop,401 shop,0 job,0 office",
		wire.CallerClosure(id(shopToken)): "401 shop,401 shop,0 job,0 office", // disabled under another name
		wire.TokenClosure(id(shopToken)):  "401 shop,0 shop,0 job,0 office",
		wire.TokenClosure(id(jobToken)):   "0 shop,0 shop,401 job,0 office", // disabled in another place
		wire.CallerClosure("office"):      "0 shop,0 shop,0 job,401 office",
	} {
		b := newBench(t, fixedUpstream(jsonReply), withCallers)
		b.state.Closures().Get(name).Close(0, math.MaxInt64, "")
		var got []string
		for _, token := range []string{shopToken, secondToken, jobToken, ""} {
			got = append(got, previewed(t, b, token, "10.2.0.1"))
		}
		if strings.Join(got, ",") != want {
			t.Errorf("%s is closed: %q, want %s", name, got, want)
		}
	}
}

func TestWhatReachesAProviderThatPassesAuthorization(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		callers        bool
		sent, received []string
	}{
		{false, []string{"Authorization: Bearer mine"}, []string{"Authorization: Bearer mine", "/x HTTP"}},
		{true, []string{"Authorization: Bearer mine"}, []string{"Authorization: Bearer mine", "/x HTTP"}},
		{true, []string{"Authorization: Bearer " + jobToken}, []string{"/x HTTP"}},
	} {
		var heads []string
		b := newBench(t, replies(&heads, okReply), func(doc *config.Document) {
			api := doc.Providers["api"]
			api.Auth = config.Auth{Type: config.AuthNone, PassAuthorization: true}
			doc.Providers["api"] = api
			if c.callers {
				withCallers(doc)
			}
		})
		line := "GET /api/x"
		if c.callers {
			line += "?proxy_token=" + shopToken
		}
		if resp, body := b.do(request(line, c.sent...)); resp.StatusCode != 200 {
			t.Fatal(body)
		}
		for _, want := range c.received {
			if !strings.Contains(heads[0], want) || showsToken(heads[0]) {
				t.Errorf("%+v: the provider got %s", c, heads[0])
			}
		}
	}
}

func TestRefreshIsTheCallersOwn(t *testing.T) {
	t.Parallel()
	b := newCachedBench(t, withCallers)
	for _, body := range []string{"old", "new"} {
		b.script.Store(new(func(request string) string {
			if showsToken(request) {
				t.Errorf("the provider got %s", request)
			}
			return reply("200 OK", body, "Cache-Control: max-age=60, stale-while-revalidate=600")
		}))
		b.do(request("GET /api/x?proxy_token="+shopToken, "X-Proxy-Token: "+shopToken))
		b.proxyIdle()
		b.skip(40 * time.Second)
		if body == "old" {
			b.skip(40 * time.Second)
		}
	}
	// Unknown callers are refused, so only a refresh that kept its caller has brought this.
	if resp, body := b.do(request("GET /api/x", "X-Proxy-Token: "+jobToken, "Cache-Control: only-if-cached")); body != "new" {
		t.Errorf("%v %s", resp.Header, body)
	}
}

func TestCallersMaxWaitReplacesTheProviders(t *testing.T) {
	for _, c := range []struct {
		provider, caller string
		status           int
		seconds          float64
	}{{"0s", "max_wait: 1m", 200, 10}, {"1m", "max_wait: 0s", 429, 0}, {"1m", "max_wait: 5s", 429, 0}, {"1m", "", 200, 10}} {
		inBubble(t, c.provider+" "+c.caller, func(t *testing.T) {
			q := newQueueBench(t, `providers: {api: {UP, max_wait: `+c.provider+`}}
rate_limit: {per_provider: {api: {rate: 6/m, burst: 1}}}
callers: {job: {tokens: [{value_env: KEY_JOB}], `+c.caller+`}}`)
			q.start("/api/1", "X-Proxy-Token: "+jobToken).want(t, 200, 0)
			q.start("/api/2", "X-Proxy-Token: "+jobToken).want(t, c.status, c.seconds)
		})
	}
}

// Unknown callers are refused, so what lost its caller on the way would fail.
func TestPartsAndHedgesKeepTheirCaller(t *testing.T) {
	const known = "\nproxy: {unknown_callers: refuse}\ncallers: {job: {tokens: [{value_env: KEY_JOB}]}}"
	for _, with := range []explain.Question{{Target: "/api/?proxy_token=" + jobToken}, {Target: "/api/", Fields: []string{"X-Proxy-Token: " + jobToken}}} {
		post := func(q *queueBench, body string) *caller {
			c := q.launch(&explain.Question{Method: "POST", Target: with.Target, Fields: append([]string{jsonType}, with.Fields...), Body: body})
			<-c.done
			return c
		}
		sent := func(t *testing.T, q *queueBench, want int) {
			if all := q.sent(); q.callsSentTo("") != want || showsToken(fmt.Sprint(all)) {
				t.Errorf("the provider got %v, want %d requests without a token", all, want)
			}
		}
		inBubble(t, "parts", func(t *testing.T) {
			q := newFilterBench(t, filterDoc("pick: most_left, ", "main", "spare")+known)
			newFilter := func() string { return lastResult.FindStringSubmatch(post(q, createFilter).body)[1] }
			a, b := newFilter(), newFilter()
			post(q, batch(poll("1", a), poll("2", b))).want(t, 200, 0, `"id":1,"result":["a"]`, `"id":2,"result":["b"]`)
			sent(t, q, 4)
		})
		inBubble(t, "hedge", func(t *testing.T) {
			q := newQueueBench(t, hedgedDoc("")+known)
			q.play(t, delayed{5, resultA}, delayed{0, resultB})
			post(q, hedgedRead).want(t, 200, 1, `"B"`)
			sent(t, q, 2)
		})
	}
}
