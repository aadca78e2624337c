// Package trust judges the promise that a key goes only where its owner said. It runs real
// processes with their defaults.
//
//   - table_test.go says who may do what. SECURITY.md's tables are generated from it.
//   - inventory_test.go fails for a part of the product that has no row.
//   - access_test.go tries each action as each party.
//   - theft_test.go tries each setting that could send a secret elsewhere.
//   - rotation_test.go replaces each secret under traffic.
//   - search_test.go then searches for the secrets everywhere.
package trust

import (
	"testing"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/shared/wire"
)

func TestMain(m *testing.M) { e2e.Main(m) }

// A party is known by the secret that it has. A web page has none, and uses a visitor's browser.
type party string

const (
	stranger party = "stranger"
	webPage  party = "web page"
	caller   party = "caller"
	viewer   party = "viewer"
	operator party = "operator"
	admin    party = "admin"
	node     party = "node"
)

var (
	everyone = []party{stranger, webPage, caller, viewer, operator, admin, node}
	programs = []party{stranger, caller, viewer, operator, admin, node}
)

// An action is a row of the table.
type action struct {
	text      string
	permitted []party
	// These are requests to a controller, to a node's proxy port and to its admin port.
	api, proxy, adminPort []string
	subjects              []subject
}

// A subject is one use of NATS. name is its function or bucket in package wire.
type subject struct {
	name, text string
	subscribe  bool
}

// guest is the node id under which the parties log in to NATS.
const guest = "guest"

func bucket(name, text string) subject {
	return subject{name: name, text: wire.KeySubject(text, guest)}
}

var actions = []action{
	{
		text: "Check health and readiness", permitted: everyone,
		api:   []string{"GET /health", "GET /ready", "GET /openapi.json"},
		proxy: []string{"GET /health", "GET /health/", "GET /ready", "GET /ready/", "OPTIONS /"},
	},
	{text: "Spend a provider's key from another machine", permitted: []party{caller}, proxy: []string{"GET /keyed/data"}},
	{text: "Read the status or metrics at the proxy's port from another machine", proxy: []string{"GET /status", "GET /metrics", "GET /circuit-breaker-stats"}},
	{
		text: "Read a node's status or any metrics at an admin port", permitted: programs,
		api:       []string{"GET /metrics"},
		adminPort: []string{"GET /status", "GET /metrics", "GET /circuit-breaker-stats"},
	},
	{
		text: "Explain a request or purge at a node's admin port, from its own machine", permitted: programs,
		adminPort: []string{"POST /api/v1/explain", "POST /api/v1/cache/purge"},
	},
	{
		text: "Read the cluster's status, configuration, usage and audit", permitted: []party{viewer, operator, admin},
		api: []string{
			"GET /status", "GET /api/v1/accounts", "GET /api/v1/audit", "GET /api/v1/breakers", "GET /api/v1/budgets",
			"GET /api/v1/callers", "GET /api/v1/config", "GET /api/v1/config/revisions", "GET /api/v1/config/revisions/{n}",
			"GET /api/v1/events", "GET /api/v1/explain", "POST /api/v1/explain", "GET /api/v1/limits", "GET /api/v1/nodes", "GET /api/v1/usage",
		},
	},
	{
		text: "Change limits and totals", permitted: []party{operator, admin},
		api: []string{
			"PUT /api/v1/limits/global", "PUT /api/v1/limits/per_ip", "PUT /api/v1/limits/per_provider/{provider}",
			"DELETE /api/v1/limits/global", "DELETE /api/v1/limits/per_ip", "DELETE /api/v1/limits/per_provider/{provider}",
			"PUT /api/v1/limits/per_provider/{provider}/per_user", "DELETE /api/v1/limits/per_provider/{provider}/per_user",
			"PUT /api/v1/limits/per_provider/{provider}/max_concurrent", "DELETE /api/v1/limits/per_provider/{provider}/max_concurrent",
			"PUT /api/v1/limits/per_provider/{provider}/windows/{window}", "DELETE /api/v1/limits/per_provider/{provider}/windows/{window}",
			"PUT /api/v1/accounts/{provider}/{account}/windows/{window}/used", "PUT /api/v1/budgets/{caller}/{provider}/windows/{window}/used",
		},
	},
	{
		text: "Pause or disable breakers, accounts, keys, callers and nodes; purge; test webhooks", permitted: []party{operator, admin},
		api: []string{
			"POST /api/v1/breakers/{provider}/auto", "POST /api/v1/breakers/{provider}/reset", "POST /api/v1/breakers/{provider}/trip",
			"POST /api/v1/accounts/{provider}/{account}/pause", "POST /api/v1/accounts/{provider}/{account}/resume",
			"POST /api/v1/accounts/{provider}/{account}/keys/{key}/disable", "POST /api/v1/accounts/{provider}/{account}/keys/{key}/enable",
			"POST /api/v1/callers/{caller}/disable", "POST /api/v1/callers/{caller}/enable",
			"POST /api/v1/callers/{caller}/tokens/{token}/disable", "POST /api/v1/callers/{caller}/tokens/{token}/enable",
			"POST /api/v1/nodes/forget-restored", "DELETE /api/v1/nodes/{id}", "POST /api/v1/nodes/{id}/drain", "POST /api/v1/nodes/{id}/resume",
			"POST /api/v1/cache/purge", "POST /api/v1/notify/test",
		},
	},
	{
		text: "Change the configuration, with callers and their tokens", permitted: []party{admin},
		api: []string{
			"PATCH /api/v1/config", "PUT /api/v1/config", "POST /api/v1/config/adopt", "POST /api/v1/config/reload",
			"POST /api/v1/config/revisions/{n}/restore", "POST /api/v1/callers/{caller}", "DELETE /api/v1/callers/{caller}",
			"POST /api/v1/callers/{caller}/tokens", "DELETE /api/v1/callers/{caller}/tokens/{token}",
		},
	},
	{text: "Send a secret to a host that its machine does not permit"}, // See theft_test.go.
	{
		text: "Receive the configuration over NATS, report, gossip and write the shared cache", permitted: []party{node},
		subjects: []subject{
			{"ChangeSubject", wire.ChangeSubject(wire.ConfigBucket, wire.ConfigKey), true},
			{"AnswerSubject", wire.AnswerSubject(guest), true},
			{"ExplainSubject", wire.ExplainSubject(guest), true},
			{"InboxPrefix", wire.InboxPrefix(guest) + ".1", true},
			{"ReportSubject", wire.ReportSubject(guest), false},
			{"InvalidateSubject", wire.InvalidateSubject(guest), false},
			{"KeySubject", wire.KeySubject(wire.GossipBucket, "*"), true},
			bucket("GossipBucket", wire.GossipBucket), bucket("AnswersBucket", wire.AnswersBucket), bucket("ClaimsBucket", wire.ClaimsBucket),
		},
	},
	{
		text: "Write the controller's store, or send its messages, over NATS",
		subjects: []subject{
			bucket("ConfigBucket", wire.ConfigBucket), bucket("MembersBucket", wire.MembersBucket), bucket("ControlBucket", wire.ControlBucket),
			bucket("BreakerBucket", wire.BreakerBucket), bucket("PeriodsBucket", wire.PeriodsBucket), bucket("DaysBucket", wire.DaysBucket),
			bucket("AuditsBucket", wire.AuditsBucket),
			{"ChangeSubject", wire.ChangeSubject(wire.ConfigBucket, wire.ConfigKey), false},
			{"AnswerSubject", wire.AnswerSubject("node-1"), false},
			{"ExplainSubject", wire.ExplainSubject("node-1"), false},
		},
	},
}

// The places at which the test listens.
const (
	atProvider  = "its provider"
	atChat      = "its webhook"
	atEgress    = "the egress proxy"
	atCollector = "the trace collector"
	atThief     = "another host"
	inResponses = "a response"
	inFiles     = "a log or stored file"
	onLink      = "the link"
)

// A secret is a row of the second table. Its value is a marker that begins with its id.
type secret struct {
	id, text string
	// destination is the only place that may receive it. It is empty if there is none.
	destination string
	flags       []string
}

var secrets = []secret{
	{"filekey", "A provider's key in a file", atProvider, nil},
	{"envkey", "A provider's key in a variable", atProvider, nil},
	{"webhook", "A webhook's URL", atChat, nil},
	{"egress", "The egress proxy's password", atEgress, nil},
	{"tracing", "The trace collector's headers", atCollector, nil},
	{"caller", "A caller's token", "", []string{"caller-token-file"}},
	{"admin", "The admin token", "", []string{"admin-token-file"}},
	{"named", "The tokens of viewers and operators", "", []string{"tokens-file"}},
	{"nats", "The nodes' secret", "", []string{"nats-secret-file", "nats-previous-secret-file"}},
	{"cluster", "The controllers' secret", "", []string{"cluster-secret-file"}},
	{"private", "The private key of a certificate, also `server.pem` of `apiproxy intercept`", "", []string{"tls-key", "nats-tls-key", "dir"}},
}

// publicFiles are the flags whose files hold no secret.
var publicFiles = []string{"config", "show-message", "tls-cert", "nats-tls-cert", "nats-tls-ca", "trust-dir"}

// A port is a row of the third table. The numbers are those inside the containers.
type port struct {
	numbers    []string
	text, open string
}

var ports = []port{
	{[]string{"8080", "8443"}, "the proxy", "Loopback. Kubernetes: the cluster, with a caller's token. Compose also publishes `PROXY_PORT_80` (8880, or 80 if unset), and 443 with TLS."},
	{[]string{"443"}, "`apiproxy intercept`, as its caller", "Only if you run it: loopback, or the networks of its container."},
	{[]string{"8081"}, "a node's status and metrics", "Kubernetes: the namespace `monitoring`."},
	{[]string{"8090"}, "the controller's API and status", "Loopback. Kubernetes: `monitoring` and labelled pods. With three controllers, Compose also publishes 8091."},
	{[]string{"4222", "6222"}, "NATS, for nodes and for controllers", "Only with the secret. Never published."},
	{[]string{"6379"}, "Redis, if you use it", "Never published."},
	{[]string{"9090", "3000", "9100"}, "Prometheus, Grafana and the fake providers", "Compose: loopback."},
}
