package keybinding

import (
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"apiproxy.internal/shared/config"
)

func parse(t *testing.T, yaml string) *config.Document {
	t.Helper()
	doc, _, err := config.Parse([]byte(yaml))
	if err != nil {
		t.Fatalf("%s: %v", yaml, err)
	}
	return doc
}

// environment takes assignments such as "A=b".
func environment(assignments ...string) func(string) (string, bool) {
	return func(name string) (string, bool) {
		for _, a := range assignments {
			if value, found := strings.CutPrefix(a, name+"="); found {
				return value, true
			}
		}
		return "", false
	}
}

func write(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

func weather(upstream, more string) string {
	return `providers: {p: {upstream: "` + upstream + `", auth: {type: bearer, value_env: KEY}` + more + "}}\n"
}

func TestEveryPresetIsPermittedForItsOwnHostsOnly(t *testing.T) {
	policy := New(environment(), nil)
	for _, preset := range config.Catalog() {
		refusals := policy.Check(parse(t, "providers: {p: {preset: "+preset+"}}"))
		if hasCustomerHosts := strings.HasPrefix(preset, "quicknode"); hasCustomerHosts != (refusals != nil) {
			t.Errorf("%s: %v", preset, refusals)
		}
		other := "https://api.github.com"
		if strings.HasPrefix(preset, "github") {
			other = "https://api.openai.com"
		}
		if policy.Check(parse(t, "providers: {p: {preset: "+preset+`, upstream: "`+other+`"}}`)) == nil {
			t.Errorf("the key of %s may go to %s", preset, other)
		}
	}
}

func TestPresetHosts(t *testing.T) {
	for provider, want := range map[string]bool{
		`alchemy-free, upstream: "https://base-mainnet.g.alchemy.com"`:    true,
		`alchemy-free, upstream: "https://A.G.Alchemy.com:443"`:           true,
		`alchemy-free, auth: {value_env: ALCHEMY_API_KEY_2}`:              true,
		`infura-core, upstream: "https://sepolia.infura.io"`:              true,
		`alchemy-free, auth: {value_env: ALCHEMY_API_KEYRING}`:            false,
		`alchemy, websocket: {upstream: "wss://a.streaming.alchemy.com"}`: true,
		`alchemy-free, upstream: "http://base-mainnet.g.alchemy.com"`:     false,
		`alchemy-free, upstream: "https://a.g.alchemy.com:8443"`:          false,
		`alchemy-free, upstream: "https://a.g.alchemy.com.example.com"`:   false,
		`alchemy-free, upstream: "https://evilg.alchemy.com"`:             false,
		`alchemy-free, tls: {ca_file: /nowhere/ca.pem}`:                   false,
	} {
		refusals := New(environment(), nil).Check(parse(t, "providers: {p: {preset: "+provider+"}}"))
		if (refusals == nil) != want {
			t.Errorf("%s: %v", provider, refusals)
		}
	}
}

// Each setting is refused, and permitted by the line of its refusal as well as by the own file.
func TestEverySettingNeedsPermission(t *testing.T) {
	const plan = "plans: {small: {windows: {day: {limit: 9, per: day}}}}\n"
	usage := func(auth string) string {
		return plan + `providers: {p: {upstream: "https://api.test", auth: {type: bearer}, plan: small, accounts: {a: {keys: [{value_env: KEY}], ` +
			`usage: {url: "https://other.test/u?x=1", every: 1m, window: day, used: used` + auth + `}}}}}`
	}
	for name, c := range map[string]struct{ yaml, path, line string }{
		"upstream":         {weather("https://other.test:8443/v1", ""), "providers.p", "KEY_HOSTS=api.test,http://api.test,other.test:8443"},
		"IPv6":             {weather("http://[::1]:9", ""), "providers.p", "KEY_HOSTS=api.test,http://api.test,http://[::1]:9"},
		"password":         {`providers: {p: {upstream: "https://api.test", auth: {type: basic, username_env: KEY, password_env: PASS}}}`, "providers.p", "PASS_HOSTS=api.test"},
		"account":          {plan + `providers: {p: {upstream: "https://api.test", auth: {type: bearer}, plan: small, accounts: {a: {upstream: "https://other.test", keys: [{value_env: KEY}]}}}}`, "providers.p", "KEY_HOSTS=api.test,http://api.test,other.test"},
		"shared account":   {plan + `accounts: {s: {plan: small, keys: [{value_env: KEY}]}}` + "\n" + `providers: {p: {upstream: "https://other.test", auth: {type: bearer}, accounts: {a: {use: s}}}}`, "providers.p", "KEY_HOSTS=api.test,http://api.test,other.test"},
		"usage":            {usage(""), "providers.p", "KEY_HOSTS=api.test,http://api.test,other.test"},
		"usage key":        {usage(", auth: {type: bearer, value_env: USAGE}"), "providers.p", "USAGE_HOSTS=other.test"},
		"websocket":        {weather("https://api.test", `, websocket: {upstream: "wss://other.test"}`), "providers.p", "KEY_HOSTS=api.test,http://api.test,other.test"},
		"websocket key":    {weather("https://api.test", `, websocket: {auth: {type: query, param: k, value_env: SOCKET}}`), "providers.p", "SOCKET_HOSTS=api.test"},
		"proxy before TLS": {weather("https://api.test", "") + `proxy: {egress_proxy: {url: "http://other.test:3128"}}`, "", ""},
		"bypassed proxy":   {weather("http://api.test", "") + `proxy: {egress_proxy: {url: "http://other.test:3128", no_proxy: [api.test]}}`, "", ""},
		"proxy before http": {
			weather("http://api.test", "") + `proxy: {egress_proxy: {url: "http://other.test:3128"}}`, "providers.p", "KEY_HOSTS=api.test,http://api.test,http://other.test:3128",
		},
		"proxy user":     {weather("https://api.test", "") + `proxy: {egress_proxy: {url: "http://other.test", username_env: USER}}`, "proxy.egress_proxy", "USER_HOSTS=http://other.test"},
		"HTTPS_PROXY":    {weather("https://api.test", "") + `proxy: {egress_proxy: {from_env: true, username_env: USER}}`, "proxy.egress_proxy", "USER_HOSTS=http://own.test:3128"},
		"tracing":        {weather("https://api.test", "") + `tracing: {endpoint: "https://other.test"}`, "tracing", "OTEL_EXPORTER_OTLP_HEADERS_HOSTS=other.test"},
		"caller's token": {weather("https://api.test", "") + `callers: {c: {tokens: [{value_env: TOKEN}]}}`, "", ""},
	} {
		t.Run(name, func(t *testing.T) {
			variables := []string{"KEY_HOSTS=api.test http://api.test", "HTTPS_PROXY=own.test:3128", "OTEL_EXPORTER_OTLP_HEADERS=a=b"}
			doc, policy := parse(t, c.yaml), New(environment(variables...), nil)
			refusals := policy.Check(doc)
			if c.line == "" && refusals == nil {
				return
			}
			if len(refusals) != 1 || refusals[0].Path != c.path || !strings.HasSuffix(refusals[0].Reason, " set "+c.line) {
				t.Fatalf("want %s for %s: %+v", c.line, c.path, refusals)
			}
			if left := New(environment(append([]string{c.line}, variables...)...), nil).Check(doc); left != nil {
				t.Errorf("with the line: %+v", left)
			}
			policy.Trust(doc)
			if left := policy.Check(doc); left != nil {
				t.Errorf("in the own file: %+v", left)
			}
		})
	}
}

func TestFilesNeedTheirOwnLists(t *testing.T) {
	for file, fields := range map[string]string{
		"key.txt": "auth: {type: bearer, value_file: key.txt}",
		"tls.key": "auth: {type: none}, tls: {cert_file: tls.crt, key_file: tls.key}",
		"ca.pem":  "auth: {type: bearer, value_env: KEY}, tls: {ca_file: ca.pem}",
	} {
		t.Chdir(t.TempDir())
		doc := parse(t, `providers: {p: {upstream: "https://api.test", `+fields+"}}")
		policy := New(environment("KEY_HOSTS=api.test"), nil)
		write(t, file+".hosts", "# api.test\n*\n*.\nhttp://api.test, *.api.test")
		reason := policy.Check(doc).Reason("providers.p", doc.Providers["p"].Auth.Value)
		if !strings.HasSuffix(reason, "add the line api.test to "+file+".hosts") {
			t.Errorf("%s: %q", file, reason)
		}
		write(t, file+".hosts", "other.test\r\napi.test # ours\n")
		if left := policy.Check(doc); left != nil {
			t.Errorf("%s: %+v", file, left)
		}
	}
}

func TestOnlyTheRefusedKeyIsDisabled(t *testing.T) {
	doc := parse(t, `providers: {p: {preset: alchemy-free, accounts: {a: {keys: [{value_env: ALCHEMY_API_KEY}, {value_env: OTHER}]}}}}`)
	refusals := New(environment(), nil).Check(doc)
	if refusals.Reason("providers.p", &config.SecretRef{Env: "ALCHEMY_API_KEY"}) != "" || refusals.Reason("providers.p", &config.SecretRef{Env: "OTHER"}) == "" {
		t.Errorf("%+v", refusals)
	}
}

func TestProgramSecretsAreNeverPermitted(t *testing.T) {
	t.Chdir(t.TempDir())
	write(t, "token", "secret")
	write(t, "alias.hosts", "api.test")
	if err := os.Symlink("token", "alias"); err != nil {
		t.Fatal(err)
	}
	own, _ := filepath.Abs("token")
	for _, place := range []string{"value_env: APIPROXY_NATS_SECRET", "value_env: REDIS_PASSWORD", "value_file: alias", "value_file: ./token"} {
		doc := parse(t, `providers: {p: {upstream: "https://api.test", auth: {type: bearer, `+place+"}}}\ncallers: {c: {tokens: [{"+place+"}]}}")
		policy := New(environment("APIPROXY_NATS_SECRET_HOSTS=api.test"), nil, "", own)
		policy.Trust(doc)
		refusals := policy.Check(doc)
		if len(refusals) != 2 || !strings.Contains(refusals[1].Reason, "belongs to API Proxy itself") {
			t.Errorf("%s: %+v", place, refusals)
		}
	}
}

func TestReasonHidesAMisplacedKey(t *testing.T) {
	for _, field := range []string{"value_env", "value_file"} {
		for _, key := range []string{"hunter22", "A1B2C3D4E5F6G7H8I9J0"} {
			refusals := New(environment(), nil).Check(parse(t, `providers: {p: {upstream: "https://api.test", auth: {type: bearer, `+field+": "+key+"}}}"))
			if len(refusals) != 1 || strings.Contains(refusals[0].Reason, key) {
				t.Errorf("%s: %+v", field, refusals)
			}
		}
	}
}

func TestRemovedTransferEndsWithItsRevision(t *testing.T) {
	before, after := parse(t, weather("https://old.test", "")), parse(t, weather("https://new.test", ""))
	policy := New(environment(), nil)
	for i, step := range []struct {
		own, inForce *config.Document
		permitted    bool
	}{{before, before, true}, {nil, before, true}, {after, before, true}, {after, after, true}, {after, before, false}} {
		policy.Trust(step.own)
		if refusals := policy.Check(step.inForce); (refusals == nil) != step.permitted {
			t.Errorf("step %d: %+v", i, refusals)
		}
	}
}

func TestWebhooks(t *testing.T) {
	for _, c := range []struct{ variable, scheme, proxy, want string }{
		{"HOOK", "http", "null", ""},
		{"HOOK", "https", `{url: "http://other.test"}`, ""},
		{"HOOK", "http", `{url: "http://other.test"}`, "HOOK_HOSTS=http://other.test"},
		{"HOOK", "https", `{url: "http://other.test", username_env: USER}`, "USER_HOSTS=http://other.test"},
		{"HOOK", "https", `{url: "http://other.test", username_env: APIPROXY_ADMIN_TOKEN}`, "itself"},
		{"APIPROXY_PUBLIC_URL", "https", "null", "itself"},
	} {
		doc := parse(t, "notify: [{url_env: "+c.variable+"}]\nproxy: {egress_proxy: "+c.proxy+"}")
		policy := New(environment(), nil)
		check := func() error {
			return policy.CheckWebhook(doc.Notify[0], &url.URL{Scheme: c.scheme}, doc.Proxy.EgressProxy)
		}
		if err := check(); (err == nil) != (c.want == "") || (err != nil && !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%+v: %v", c, err)
		}
		policy.Trust(doc)
		if err := check(); (err != nil) != (c.want == "itself") {
			t.Errorf("%+v in the own file: %v", c, err)
		}
	}
}

func TestRefusalNamesAFileThatWasNeverValid(t *testing.T) {
	policy := New(environment(), nil)
	blamesFile := func() bool {
		refusals := policy.Check(parse(t, weather("https://a.example", "")))
		return strings.Contains(refusals[0].Reason, "configuration file cannot be used")
	}
	if blamesFile() {
		t.Error("a node without a file blames it")
	}
	policy.Trust(nil)
	if !blamesFile() {
		t.Error("the invalid file is not named")
	}
	policy.Trust(parse(t, weather("https://b.example", "")))
	policy.Trust(nil)
	if blamesFile() {
		t.Error("the file is blamed although its last valid version applies")
	}
}
