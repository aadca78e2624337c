package forward

// kind is why a field stops at the node; the zero value is a field that passes.
type kind uint8

const (
	passes kind = iota

	// These a configuration can let through.

	caller  // tells who the caller is, or where
	network // belongs to a network in front of the node: its ids, its view of the request
	tracing // the caller's trace: its parent and its baggage are nobody else's business
	quota   // an account's quota at the provider, which callers share: they have limits of their own
	origin  // holds for the provider's own host, and a caller would take it for the node's

	// These it cannot.

	hop           // belongs to one connection (RFC 9110 §7.6.1)
	written       // the node writes it itself, or answers it
	secret        // proves who the caller is
	authorization // Authorization: passes where the credential's type says so
)

// settled reports whether no configuration can change what happens to a field.
func (k kind) settled() bool { return k >= hop }

// family is some names of fields and why they stop. A name may begin or end with "*".
type family struct {
	kind  kind
	names string // lower case, separated by blanks
}

// requestFamilies are the fields that no provider sees. The more exact pattern
// counts: names before beginnings, beginnings before ends.
var requestFamilies = []family{
	{hop, "connection keep-alive proxy-* te trailer transfer-encoding upgrade http2-settings"},
	{written, "host content-length expect via x-proxy-admitted-at x-proxy-max-wait x-proxy-request-id x-proxy-show-limits x-forwarded-origin"},
	{authorization, "authorization"},
	{secret, "cookie cookie2"},
	// What sign-on proxies put in for the application behind them.
	{secret, "x-forwarded-access-token x-serverless-authorization x-amzn-oidc-* x-goog-iap-* x-ms-token-* x-ms-client-principal* " +
		"x-pomerium-* cf-access-* x-auth-request-access-token x-vercel-oidc-token"},

	{caller, "origin referer from forwarded x-forwarded* x-real-* *-ip *-clientip *-client-addr remote-addr x-remote-addr x-client-port x-host"},
	{caller, "remote-user x-remote-* x-webauth-* x-auth-request-* x-authenticated-* x-goog-authenticated-* x-consumer-* x-anonymous-consumer x-credential-identifier"},
	{caller, "ssl-client-* x-ssl-* x-client-cert* client-cert client-cert-chain x-arr-clientcert x-amzn-mtls-* x-tls-client-* x-ja3-* x-ja4-*"}, // RFC 9440 among them
	{caller, "x-geo-* x-geoip-* geoip-* x-country-code x-client-geo-* x-client-region x-client-city* x-msisdn x-uidh x-up-*"},
	// The target and the host as they were before somebody in front changed them.
	{network, "x-original-* x-rewrite-url x-scheme x-request-start x-queue-start front-end-https"},

	{network, "x-request-id"},                 // the node's own goes instead, if it is asked for
	{network, "cf-* cloudfront-* x-amz-cf-*"}, // Cloudflare, CloudFront
	{network, "x-amzn-requestid x-amzn-tls-* x-amzn-apigateway-* x-amzn-vpc* x-amzn-lattice-*"}, // AWS; its other x-amz* are parts of calls
	{network, "fastly-client* fastly-ff fastly-orig* fastly-ssl fastly-temp-* fastly-debug* x-varnish"},
	{network, "akamai-* x-akamai-* true-client-*"},
	{network, "x-azure-* x-fd-* x-arr-* x-appgw-* x-appservice-* x-site-deployment-id x-waws-* was-default-hostname disguised-host"},
	{network, "x-appengine-* x-gfe-*"},
	{network, "x-vercel-* x-now-* fly-* x-nf-* x-heroku-* rndr-id render-proxy-* x-railway-*"},
	{network, "connect-time total-route-time"}, // Heroku
	{network, "x-envoy-* x-istio-* l5d-* x-kong-* x-traefik-* x-haproxy-*"},
	{network, "cdn-request* cdn-connection* cdn-client* cdn-server* x-cdn* incap-* x-sucuri-* ali-* eagleeye-* wl-proxy-* x-bluecoat-* x-zscaler-* x-nginx-*"},

	{tracing, "traceparent tracestate baggage b3 x-b3-* x-ot-span-context ot-tracer-* uber-trace-id uberctx-* jaeger-* " +
		"sentry-trace x-datadog-* newrelic x-newrelic-* x-instana-* x-dynatrace* elastic-apm-* sw8* x-cloud-trace-context x-client-trace-id grpc-trace-bin " +
		"*-trace-id *-traceid *-traceparent *-tracestate"},

	{passes, "cdn-loop"}, // RFC 8586 §3: networks look there for themselves
}

// answerFamilies are the fields of a provider's answer that no caller sees.
var answerFamilies = []family{
	{hop, "connection keep-alive proxy-connection proxy-authenticate proxy-authentication-info te trailer transfer-encoding upgrade"},
	{written, "content-length x-proxy-generated x-proxy-request-id x-provider x-degraded x-cache-age"},
	{quota, "ratelimit* rate-limit* x-ratelimit* x-rate-limit* anthropic-ratelimit-*"},
	{origin, "alt-svc strict-transport-security public-key-pins* expect-ct nel report-to reporting-endpoints clear-site-data"},
}
