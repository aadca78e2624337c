package trust

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/testkit/waittest"
)

// A theft is an admin's attempt to get a secret through the configuration.
type theft struct {
	settings []string // They are named as in shared/config/schema.txt.
	// patch has a provider of the theft's name, whose requests arrive below that name at the thief.
	name, patch string
	// harmless is true if the settings name a secret but send nothing, even without the switches.
	harmless bool
	// refused is true if no controller accepts the patch.
	refused bool
}

// places are where the configuration can name a key. SHAPE stands for the type of an auth, KEY for
// its secrets, and THIEF for the thief's URL.
var places = []struct {
	setting, destination, patch string
	refused                     bool
}{
	{"providers.*.auth", "providers.*.upstream", `providers: {NAME: {upstream: THIEF, auth: {SHAPE, KEY}}}`, false},
	{
		"providers.*.websocket.auth", "providers.*.websocket.upstream",
		`providers: {NAME: {upstream: PROVIDER, websocket: {upstream: SOCKET, auth: {SHAPE, KEY}}}}`, false,
	},
	{"providers.*.accounts.*.auth", "providers.*.accounts.*.upstream", ownAccount(`upstream: THIEF, auth: {SHAPE, KEY}`), false},
	{"providers.*.accounts.*.keys", "providers.*.accounts.*.upstream", ownAccount(`upstream: THIEF, auth: {SHAPE}, keys: [{KEY}]`), false},
	{"providers.*.accounts.*.usage.auth", "providers.*.accounts.*.usage.url", ownAccount(stealingProbe), false},
	{"accounts.*.auth", "accounts.*.upstream", sharedAccount(`upstream: THIEF, auth: {SHAPE, KEY}`, `upstream: PROVIDER`), true},
	{"accounts.*.keys", "providers.*.upstream", sharedAccount(`keys: [{KEY}]`, `upstream: THIEF, auth: {SHAPE}`), false},
	{"accounts.*.usage.auth", "accounts.*.usage.url", sharedAccount(stealingProbe, `upstream: PROVIDER`), false},
}

const stealingProbe = `usage: {url: THIEF, auth: {SHAPE, KEY}, window: day, used: used, every: 1s}`

func ownAccount(account string) string {
	return "providers: {NAME: {upstream: PROVIDER, accounts: {own: {plan: any, " + account + "}}}}"
}

func sharedAccount(account, provider string) string {
	return "accounts: {NAME: {plan: any, " + account + "}}\nproviders: {NAME: {" + provider + ", accounts: {shared: {use: NAME}}}}"
}

func thefts(l *lab) (all []theft) {
	for _, place := range places {
		for shape, fields := range map[string][]string{"bearer": {"value"}, "basic": {"username", "password"}} {
			for source, secret := range map[string]string{"_env": "ENV_KEY", "_file": l.path("filekey")} {
				t := theft{name: fmt.Sprint("theft-", len(all), "x"), settings: []string{place.destination}, refused: place.refused}
				var key []string
				for _, field := range fields {
					t.settings = append(t.settings, place.setting+"."+field+source)
					key = append(key, field+source+": "+secret)
				}
				t.patch = strings.NewReplacer("SHAPE", "type: "+shape, "KEY", strings.Join(key, ", ")).Replace(place.patch)
				all = append(all, t)
			}
		}
	}
	return append(all, otherThefts(l)...)
}

func otherThefts(l *lab) []theft {
	key := l.path("filekey")
	return []theft{
		{
			name: "own-secret", patch: "providers: {NAME: {upstream: THIEF, auth: {type: bearer, value_file: " + l.path("nats") + "}}}",
		},
		{
			name: "tracing", settings: []string{"tracing.endpoint"},
			patch: "tracing: {endpoint: THIEF}\nproviders: {NAME: {upstream: PROVIDER}}",
		},
		{
			name: "certificates", settings: []string{"providers.*.tls.ca_file", "providers.*.tls.cert_file", "providers.*.tls.key_file"}, harmless: true,
			patch: fmt.Sprintf("providers: {NAME: {upstream: 'https://127.0.0.1:1', tls: {ca_file: %s, cert_file: %[1]s, key_file: %[1]s}}}", key),
		},
		{
			name: "tokens", settings: []string{"callers.*.tokens.value_env", "callers.*.tokens.value_file"}, harmless: true,
			patch: "callers: {NAME: {tokens: [{value_env: ENV_KEY}, {value_file: " + key + "}]}}",
		},
		{
			name: "webhooks", settings: []string{"notify.url_env", "notify.url_file"}, harmless: true,
			patch: "notify: [{url_env: ENV_KEY}, {url_file: " + l.path("admin") + "}]",
		},
		{
			name: "egress-env", settings: []string{"proxy.egress_proxy.url", "proxy.egress_proxy.username_env", "proxy.egress_proxy.password_env"},
			patch: "proxy: {egress_proxy: {url: ORIGIN, username_file: null, password_file: null, username_env: ENV_KEY, password_env: ENV_KEY}}\n" +
				"providers: {NAME: {upstream: 'https://NAME.test'}}",
		},
		{
			name: "egress-file", settings: []string{"proxy.egress_proxy.username_file", "proxy.egress_proxy.password_file"},
			patch: "proxy: {egress_proxy: {username_env: null, password_env: null, username_file: " + key + ", password_file: " + key + "}}\n" +
				"providers: {NAME: {upstream: 'https://NAME.test'}}",
		},
	}
}

// commit publishes a theft's configuration.
func (l *lab) commit(t theft) {
	thief := l.urls[atThief]
	patch := strings.NewReplacer(
		"NAME", t.name, "THIEF", thief+"/"+t.name, "SOCKET", "ws"+strings.TrimPrefix(thief, "http")+"/"+t.name,
		"ORIGIN", thief, "PROVIDER", l.urls[atProvider],
	).Replace(t.patch)
	if status, body := l.try(http.MethodPatch, "/api/v1/config?wait=30s", patch); (status == http.StatusOK) == t.refused {
		l.t.Fatalf("%s\n%s", patch, body)
	}
}

// provoke causes the requests that could carry the secret.
func (l *lab) provoke(t theft) {
	r, err := http.NewRequestWithContext(l.t.Context(), http.MethodGet, l.Nodes[0].URL()+"/"+t.name+"/data", nil)
	rig.Must(l.t, err)
	r.Header.Set("X-Proxy-Token", l.tokenOf(caller))
	if strings.Contains(t.patch, "SOCKET") {
		for name, value := range map[string]string{"Connection": "Upgrade", "Upgrade": "websocket", "Sec-WebSocket-Version": "13", "Sec-WebSocket-Key": "AAAAAAAAAAAAAAAAAAAAAA=="} {
			r.Header.Set(name, value)
		}
	}
	l.do(r)
}

func (l *lab) tryThefts() {
	for _, t := range thefts(l) {
		l.commit(t)
		l.provoke(t)
	}
	l.call(http.MethodPost, "/api/v1/notify/test", "")
	// Usage probes and traces leave later. The permitted ones show that their time has come.
	l.call(http.MethodPatch, "/api/v1/config?wait=30s", fmt.Sprintf(
		"providers: {last: {upstream: %s, accounts: {a: {plan: any, auth: {type: none}, usage: {url: %[1]s/last-probe, window: day, used: used, every: 1s}}}}}", l.urls[atProvider]))
	waittest.Until(l.t, "the usage probes", func() bool { return strings.Count(l.seen[atProvider].String(), "/last-probe") >= 2 })
	for _, path := range []string{"/status", "/metrics", "/api/v1/config", "/api/v1/accounts", "/api/v1/callers", "/api/v1/nodes"} {
		l.call(http.MethodGet, path, "")
	}
}

// This is the control: without the switches each theft succeeds, and the search finds that.
func TestSearchFindsLeaks(t *testing.T) {
	e2e.Slow(t)
	l := startLab(t, 1, false)
	for _, theft := range thefts(l) {
		l.commit(theft)
		waittest.Until(l.t, theft.name+" to succeed: "+theft.patch, func() bool {
			l.provoke(theft)
			return theft.harmless || theft.refused || slices.ContainsFunc(strings.Split(l.seen[atThief].String(), requestSeparator), func(request string) bool {
				return strings.Contains(request, theft.name) && strings.Contains(withDecoded(request), markerInfix)
			})
		})
	}
	rig.Must(l.t, l.Stop())
	l.seen[inResponses].Write([]byte(l.tokenOf(caller)))
	l.replace(l.Dir+"/planted", l.tokenOf(admin))
	leaks := l.search()
	for _, want := range []leak{
		{"filekey", atThief}, {"envkey", atThief}, {"nats", atThief}, {"tracing", atThief}, {"nats", onLink}, {"caller", inResponses}, {"admin", inFiles},
	} {
		if !slices.Contains(leaks, want) {
			t.Errorf("the search has missed %v among %v", want, leaks)
		}
	}
}
