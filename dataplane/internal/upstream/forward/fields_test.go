package forward

import (
	"slices"
	"strings"
	"testing"

	"apiproxy.internal/dataplane/internal/codec/http1"
)

// spellings of a field name that all mean the same.
func spellings(name string) []string {
	return []string{name, strings.ToLower(name), strings.ToUpper(name)}
}

func checkFilter(t *testing.T, f *Filter, want bool, names string) {
	t.Helper()
	for name := range strings.FieldsSeq(names) {
		for _, spelling := range spellings(name) {
			if got := f.Passes([]byte(spelling)); got != want {
				t.Errorf("%s passes: %v, want %v", spelling, got, want)
			}
		}
	}
}

func TestRequestFilter(t *testing.T) {
	f := RequestFilter(Rules{}, compile(t, header), "X-Call-Id")
	for what, names := range map[string]string{
		"one hop only": "Connection Keep-Alive Proxy-Authenticate Proxy-Authorization Proxy-Connection Proxy-Foo TE Trailer Transfer-Encoding Upgrade HTTP2-Settings",
		"who the caller is": "Cookie Origin Referer Authorization From X-Forwarded-For X-Forwarded-Host X-Forwarded-Proto X-Forwarded- Forwarded X-Forwarded X-Real-IP " +
			"X-Client-IP X-ClientIP X-Cluster-Client-IP Client-IP X-Original-Forwarded-For X-Remote-User X-Consumer-Username X-Auth-Request-Email Client-Cert ssl-client-verify " +
			"X-Forwarded-Access-Token X-Goog-IAP-JWT-Assertion X-MS-CLIENT-PRINCIPAL-NAME X-Amzn-Oidc-Data Cf-Access-Jwt-Assertion",
		"Cloudflare":             "CF-Connecting-IP CF-Connecting-IPv6 CF-IPCountry CF-Ray CF-Visitor CF-Worker CF-EW-Via True-Client-IP",
		"Fastly":                 "Fastly-Client-IP Fastly-Client Fastly-FF Fastly-SSL Fastly-Orig-Accept-Encoding X-Varnish",
		"Akamai":                 "Akamai-Origin-Hop X-Akamai-Edgescape True-Client-Port",
		"AWS":                    "X-Amzn-Trace-Id X-Amz-Cf-Id CloudFront-Viewer-Country CloudFront-Is-Mobile-Viewer X-Amzn-Mtls-Clientcert X-Amzn-Tls-Version",
		"Azure":                  "X-Azure-ClientIP X-Azure-SocketIP X-Azure-Ref X-Azure-FDID X-ARR-LOG-ID X-ARR-SSL X-AppGW-Trace-Id X-Original-Host Disguised-Host X-WAWS-Unencoded-URL",
		"Google Cloud":           "X-Cloud-Trace-Context X-AppEngine-Country X-AppEngine-User-IP X-Goog-Authenticated-User-Email X-Client-Geo-Location",
		"other platforms":        "X-Vercel-Id X-Vercel-IP-Country X-Vercel-Forwarded-For Fly-Client-IP Fly-Region Fly-Request-Id X-Nf-Client-Connection-Ip X-Request-Start Rndr-Id DO-Connecting-IP",
		"proxies":                "X-Original-URI X-Original-URL X-Scheme X-Envoy-External-Address X-Envoy-Attempt-Count X-Envoy-Expected-Rq-Timeout-Ms l5d-client-id X-Kong-Request-Id WL-Proxy-Client-IP",
		"other networks":         "Incap-Client-IP X-Sucuri-ClientIP Ali-CDN-Real-IP EagleEye-TraceId CDN-RequestCountryCode X-CDN",
		"traces":                 "traceparent tracestate baggage b3 X-B3-TraceId uber-trace-id sentry-trace x-datadog-parent-id X-Vendor-Trace-Id newrelic",
		"the node's own":         "Host Content-Length Expect Via X-Request-ID X-Proxy-Request-ID X-Proxy-Admitted-At X-Call-Id X_Call_Id",
		"the credential's":       "X-Api-Key",
		"what is read as others": "X_Forwarded_For Content_Length X_Api_Key a_b _ __ Transfer_Encoding " + strings.Repeat("a", 70) + "_",
	} {
		t.Run(what, func(t *testing.T) { checkFilter(t, f, false, names) })
	}
	checkFilter(t, f, true, "Accept Accept-Encoding Content-Type Content-Encoding User-Agent If-None-Match Range Cache-Control CDN-Loop "+
		"Idempotency-Key X-Forwarde X-Requested-With Xapikey X-Api-Key-2 Hosts Access-Control-Request-Method X-Correlation-ID Max-Forwards "+
		"X-Amz-Date X-Amz-Content-Sha256 X-Amzn-Bedrock-Trace X-Goog-Api-Key X-Goog-User-Project x-ms-client-request-id x-ms-version Fastly-Soft-Purge "+
		"Tea Proxy Early-Data Upgrade-Insecure-Requests X-Ship X-Zip Tip x- x-a ! ~ 1 a")
}

func TestAnswerFilter(t *testing.T) {
	f := AnswerFilter(Rules{})
	checkFilter(t, f, false, "Connection Keep-Alive Proxy-Authenticate Proxy-Authentication-Info Proxy-Connection TE Trailer Transfer-Encoding Upgrade Content-Length "+
		"X-Proxy-Request-ID X-Provider X-Degraded X-Cache-Age "+
		"RateLimit RateLimit-Policy RateLimit-Limit RateLimit-Remaining RateLimit-Reset X-RateLimit-Limit X-Ratelimit-Remaining-Requests X-Rate-Limit-Reset "+
		"Alt-Svc Strict-Transport-Security NEL Report-To Clear-Site-Data")
	checkFilter(t, f, true, "Content-Type Content-Encoding Set-Cookie Location Retry-After ETag Vary Via WWW-Authenticate "+
		"Access-Control-Allow-Origin Cache-Status Proxy-Status X-Request-ID CF-Ray x_y")
}

func TestRules(t *testing.T) {
	c := compile(t, header)
	f := RequestFilter(Rules{Drop: []string{"X-Team-*", "accept-*", "*-secret-*-x"}, Pass: []string{"TraceParent", "x-team-public", "cf-*", "my_*"}}, c, "")
	checkFilter(t, f, false, "X-Team-Name Accept-Language a-secret-b-x a-secret-b-c-x tracestate X-Forwarded-For your_field")
	checkFilter(t, f, true, "Accept X-Team X-Team-Public traceparent CF-Ray a-secret-x my_field")

	// Whatever the rules say, some fields never pass.
	f = RequestFilter(Rules{Pass: []string{"*"}}, c, "X-Request-ID")
	checkFilter(t, f, false, "Connection Proxy-Authorization TE Transfer-Encoding Content-Length Host Expect Via Authorization Cookie X-Api-Key X-Request-ID "+
		"Transfer_Encoding X_Api_Key Proxy_X X-Forwarded-Access-Token")
	checkFilter(t, f, true, "X-Forwarded-For traceparent CF-Ray Referer x_y")
	checkFilter(t, RequestFilter(Rules{Drop: []string{"*"}, Pass: []string{"accept"}}, c, ""), false, "Content-Type X")

	// What is left of a quota may be told, but not be kept.
	f = AnswerFilter(Rules{Drop: []string{"server"}, Pass: []string{"x-ratelimit-*", "*"}})
	checkFilter(t, f, true, "X-RateLimit-Remaining RateLimit Alt-Svc")
	checkFilter(t, f, false, "Transfer-Encoding Content-Length X-Provider")
	if f.Keeps([]byte("X-RateLimit-Remaining")) || !f.Keeps([]byte("Server")) {
		t.Error("a stored answer has the quota of another moment, or lacks a field")
	}
}

func TestNamed(t *testing.T) {
	for _, tc := range []struct {
		lines []string
		named []string // of A, B, Close and Keep-Alive
	}{
		// The usual messages name nothing.
		{nil, nil},
		{[]string{"Connection:"}, nil},
		{[]string{"Connection: keep-alive"}, nil},
		{[]string{"Connection: Close, ,Keep-Alive"}, nil},
		// In any case, beside others, over several lines.
		{[]string{"Connection: a"}, []string{"A"}},
		{[]string{"CONNECTION: close, A ,\tb"}, []string{"A", "B"}},
		{[]string{"Connection: keep-alive", "X: 1", "Connection: b"}, []string{"B"}},
		// Neither a part of a name nor another field counts.
		{[]string{"Connection: ab", "X-Connection: a"}, nil},
		// As many names as are looked at; with one more, everything is named.
		{[]string{"Connection: " + strings.Repeat("x,", maxNamed-1) + "a"}, []string{"A"}},
		{[]string{"Connection: " + strings.Repeat("x,", maxNamed) + "x"}, []string{"A", "B"}},
		{[]string{"Connection: x" + strings.Repeat(",", maxNamed+1)}, []string{"A", "B"}},
		{slices.Repeat([]string{"Connection: x"}, maxNamed+1), []string{"A", "B"}},
	} {
		fields := parse(t, tc.lines...)
		var named []string
		for _, name := range []string{"A", "B"} {
			if NamesFields(fields) && IsNamed(fields, []byte(name)) {
				named = append(named, name)
			}
		}
		if !slices.Equal(named, tc.named) {
			t.Errorf("%.80q names %q, want %q", tc.lines, named, tc.named)
		}
	}
}

// A field that Connection names goes, its name in any case, and others stay.
func TestAppendFieldsDropsNamed(t *testing.T) {
	r := Request{Filter: RequestFilter(Rules{}, compile(t, none), ""), Fields: parse(t,
		"X-A: 1", "Connection: x-a, content-type, close", "x-a: 2", "Content-Type: text/plain", "B: 3")}
	if got := string(appendFields(nil, &r)); got != "B: 3\r\n" {
		t.Errorf("%q went upstream", got)
	}
}

// What passes once passes again: a head that the node wrote is one that it
// would accept.
func TestAppendFieldsIsStable(t *testing.T) {
	r := Request{Filter: RequestFilter(Rules{}, compile(t, none), ""), Fields: parse(t, "Accept:  a , b ", "X: \xff", "Y:")}
	once := appendFields(nil, &r)
	var err error
	if r.Fields, err = http1.ParseFields(nil, once); err != nil {
		t.Fatal(err)
	}
	if twice := appendFields(nil, &r); string(twice) != string(once) {
		t.Errorf("%q became %q", once, twice)
	}
}
