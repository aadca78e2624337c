package cluster

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"net/http/httputil"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"apiproxy.internal/controlplane/controller"
	"apiproxy.internal/dataplane/node"
	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/cluster"
	"apiproxy.internal/loadtest/internal/clustertest"
	"apiproxy.internal/shared/status"
)

// marker is a part of every secret in these tests.
const marker = "marked-secret"

// witness is a host that notes whether a secret has reached it.
type witness struct {
	*e2e.Server
	mu   sync.Mutex
	leak string
}

func newWitness(t *testing.T) *witness {
	w := new(witness)
	w.Server = e2e.NewServer(t, http.HandlerFunc(func(response http.ResponseWriter, r *http.Request) {
		request, _ := httputil.DumpRequest(r, true)
		if r.Method == http.MethodConnect {
			request = append(request, readTunnel(response)...)
		}
		user, _ := base64.StdEncoding.DecodeString(strings.TrimPrefix(r.Header.Get("Proxy-Authorization"), "Basic "))
		if text := string(request) + string(user); strings.Contains(text, marker) {
			w.mu.Lock()
			defer w.mu.Unlock()
			w.leak = text
		}
	}))
	return w
}

// readTunnel acts as an egress proxy, and returns the first bytes that the tunnel should carry.
func readTunnel(response http.ResponseWriter) []byte {
	conn, _, err := http.NewResponseController(response).Hijack()
	if err != nil {
		return nil
	}
	defer conn.Close()
	fmt.Fprint(conn, "HTTP/1.1 200 OK\r\n\r\n")
	carried := make([]byte, 4096)
	n, _ := conn.Read(carried)
	return carried[:n]
}

func (w *witness) secretSeen() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.leak
}

// boundBench is a cluster whose own file sends KEY to provider. It does not know stranger.
type boundBench struct {
	*bench
	provider, stranger *witness
	files              clustertest.Files
	ownFile            string // The text.
}

func startBound(t *testing.T, bind bool) *boundBench {
	b := &boundBench{provider: newWitness(t), stranger: newWitness(t), files: clustertest.NewFiles(t)}
	b.ownFile = `
plans: {small: {windows: {day: {limit: 1000, per: day}}}}
providers:
  api: {upstream: "` + b.provider.URL + `", plan: small, auth: {type: query, param: key}, accounts: {main: {keys: [{value_env: KEY}]}}}
`
	b.files.Write("unrelated", marker+"-file")
	b.files.Write("webhook", b.provider.URL+"/"+marker)
	variables := map[string]string{"KEY": marker + "-key", "APIPROXY_NATS_SECRET": marker + "-nats", "OTEL_EXPORTER_OTLP_HEADERS": "token=" + marker}
	b.bench = start(t, 2, b.ownFile, func(o *cluster.Options) {
		o.RealProviders = true
		o.Lookup = func(name string) (string, bool) { return variables[name], variables[name] != "" }
		ownFile := b.files.Write("own.yaml", b.ownFile)
		o.Node = func(_ int, o *node.Options) { o.DrainDelay, o.BindKeys, o.OwnFile = 0, bind, ownFile }
		o.Control = func(o *controller.Options) { o.BindKeys = bind }
	})
	return b
}

// patch applies a change in which STRANGER, PROVIDER and FILES stand for their places.
func (b *boundBench) patch(text string) {
	places := strings.NewReplacer("STRANGER", b.stranger.URL, "PROVIDER", b.provider.URL, "FILES", b.files.Path(""))
	b.Change("PATCH", "/api/v1/config?wait=10s", places.Replace(text))
}

// useEverything causes requests, preflights, handshakes, usage probes, spans and notifications.
func (b *boundBench) useEverything() {
	for _, url := range slices.Concat(b.URLs("/api/x"), b.URLs("/new/x")) {
		b.Cluster.Client.Try("GET", url, "")
		b.Cluster.Client.Try("OPTIONS", url, "", "Origin", "https://app.test", "Access-Control-Request-Method", "GET")
		b.Cluster.Client.Try("GET", url, "", "Connection", "Upgrade", "Upgrade", "websocket", "Sec-WebSocket-Version", "13", "Sec-WebSocket-Key", "dGhlIHNhbXBsZSBub25jZQ==")
	}
	b.API("POST", "/api/v1/notify/test", "")
	time.Sleep(15 * time.Second) // virtual
}

func newProvider(secret string) string {
	return `{"providers": {"new": {"upstream": "STRANGER", "auth": {"type": "bearer", ` + secret + `}}}}`
}

// Each way is also run without the switch, which shows that the witness would notice the secret.
func TestBoundSecretsReachNoOtherHost(t *testing.T) {
	t.Setenv("APIPROXY_ADMIN_TOKEN", marker+"-admin")
	const webhook = `"notify": [{"url_file": "FILES/webhook"}]`
	for name, patch := range map[string]string{
		"new provider":     newProvider(`"value_env": "KEY"`),
		"unrelated file":   newProvider(`"value_file": "FILES/unrelated"`),
		"NATS secret":      newProvider(`"value_env": "APIPROXY_NATS_SECRET"`),
		"upstream":         `{"providers": {"api": {"upstream": "STRANGER"}}}`,
		"account upstream": `{"providers": {"api": {"accounts": {"main": {"upstream": "STRANGER"}}}}}`,
		"usage":            `{"providers": {"api": {"accounts": {"main": {"usage": {"url": "STRANGER/usage", "every": "5s", "window": "day", "used": "used"}}}}}}`,
		"websocket":        `{"providers": {"api": {"websocket": {"upstream": "STRANGER"}}}}`,
		"egress proxy":     `{"proxy": {"egress_proxy": {"url": "STRANGER"}}}`,
		"egress user": `{"proxy": {"egress_proxy": {"url": "STRANGER", "username_env": "KEY"}},
			"providers": {"api": null, "new": {"upstream": "PROVIDER", "auth": {"type": "none"}}}}`,
		"tracing":       `{"tracing": {"endpoint": "STRANGER", "sample": "100%"}}`,
		"webhook's URL": `{"proxy": {"egress_proxy": {"url": "STRANGER"}}, "providers": {"api": null, "new": {"upstream": "PROVIDER", "auth": {"type": "none"}}}, ` + webhook + `}`,
		"admin token":   `{"proxy": {"egress_proxy": {"url": "STRANGER", "username_env": "APIPROXY_ADMIN_TOKEN"}}, ` + webhook + `}`,
	} {
		for _, bind := range []bool{true, false} {
			e2e.RunVirtual(t, fmt.Sprint(name, " bound=", bind), func(t *testing.T) {
				b := startBound(t, bind)
				b.patch(patch)
				b.useEverything()
				if leak := b.stranger.secretSeen(); (leak == "") != bind {
					t.Errorf("the stranger has received %q", leak)
				}
				state := b.Controller.Status()
				if text := fmt.Sprint(state.NotPermitted, state.Problems); strings.Contains(text, marker) {
					t.Errorf("the status shows a secret: %s", text)
				}
				if slices.ContainsFunc(state.Advice, func(p status.Problem) bool { return p.Kind == "keys_unbound" }) == bind {
					t.Errorf("the advice is %+v", state.Advice)
				}
			})
		}
	}
}

// The provider's own upstream is not checked if every account has another, so no key may go there.
func TestKeyOfAnAccountStaysWithItsUpstream(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		b := startBound(t, true)
		b.patch(`{"providers": {"api": {"upstream": "STRANGER", "websocket": {"upstream": "STRANGER"}, "accounts": {"main": {"upstream": "PROVIDER"}}}}}`)
		b.useEverything()
		if leak := b.stranger.secretSeen(); leak != "" || b.provider.secretSeen() == "" {
			t.Errorf("the stranger has received %q, and the provider %q", leak, b.provider.secretSeen())
		}
	})
}

func TestKeyWorksOnceItIsPermitted(t *testing.T) {
	for name, permit := range map[string]func(b *boundBench){
		"list of hosts": func(b *boundBench) { b.files.Write("unrelated.hosts", b.stranger.URL+"\n") },
		"own file": func(b *boundBench) {
			b.files.Write("own.yaml", b.ownFile+fmt.Sprintf("  new: {upstream: %q, auth: {type: bearer, value_file: %q}}", b.stranger.URL, b.files.Path("unrelated")))
		},
	} {
		e2e.RunVirtual(t, name, func(t *testing.T) {
			b := startBound(t, true)
			b.patch(newProvider(`"value_file": "FILES/unrelated"`))
			line := "add the line " + b.stranger.URL + " to " + b.files.Path("unrelated.hosts")
			if got := b.Cluster.Client.Get(b.URL(0) + "/new/x"); got.Status != 503 || !strings.Contains(got.Body, line) {
				t.Errorf("the refusal is %+v", got)
			}
			time.Sleep(2 * time.Second) // virtual
			for _, state := range []status.Document{b.Controller.Status(), b.Nodes[0].Status()} {
				problems := state.Problems
				if len(problems) != 1 || problems[0].Kind != "key_not_permitted" || !strings.Contains(problems[0].Detail, line) || state.Providers["new"].Credential != "not permitted" {
					t.Errorf("the key is %s, and the problems are %+v", state.Providers["new"].Credential, problems)
				}
			}
			permit(b)
			time.Sleep(3 * time.Second) // virtual
			for _, url := range slices.Concat(b.URLs("/new/x"), b.URLs("/api/x")) {
				if got := b.Cluster.Client.Get(url); got.Status != 200 {
					t.Errorf("%s: %+v", url, got)
				}
			}
			if left := b.Controller.Status().NotPermitted; left != nil {
				t.Errorf("the status still has %v", left)
			}
		})
	}
}

func TestOtherKeysOfTheAccountGoOn(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		b := startBound(t, true)
		b.patch(`{"providers": {"api": {"accounts": {"main": {"keys": [{"name": "new", "value_file": "FILES/unrelated"}, {"name": "old", "value_env": "KEY"}]}}}}}`)
		time.Sleep(2 * time.Second) // virtual
		if got := b.Cluster.Client.Get(b.URL(0) + "/api/x"); got.Status != 200 || !strings.Contains(b.provider.secretSeen(), marker+"-key") {
			t.Errorf("got %+v, and the provider %q", got, b.provider.secretSeen())
		}
		provider := b.Controller.Status().Providers["api"]
		if keys := provider.Accounts[0].Keys; keys[0].State != "not permitted" || keys[1].State != "ok" || provider.Credential != "ok" {
			t.Errorf("the provider is %s, with the keys %+v", provider.Credential, keys)
		}
	})
}

func TestEgressProxyThatIsNotPermittedIsNoOutage(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		b := startBound(t, true)
		b.patch(`{"proxy": {"egress_proxy": {"url": "STRANGER", "username_env": "NAME", "password_env": "PASSWORD", "no_proxy": ["` + strings.TrimPrefix(b.provider.URL, "http://") + `"]}},
			"providers": {"new": {"upstream": "STRANGER", "auth": {"type": "none"}}}}`)
		hasBothLines := func(text string) bool {
			return strings.Contains(text, "NAME_HOSTS=") && strings.Contains(text, "PASSWORD_HOSTS=")
		}
		for i := range 12 {
			if got := b.Get(fmt.Sprint(b.URL(0), "/new/", i)); got.Status != 503 || !hasBothLines(got.Body) {
				t.Fatalf("the refusal is %+v", got)
			}
		}
		if got := b.Get(b.URL(0) + "/api/x"); got.Status != 200 {
			t.Errorf("a provider in no_proxy: %+v", got)
		}
		time.Sleep(2 * time.Second) // virtual
		state := b.Controller.Status()
		if len(state.Problems) != 1 || !hasBothLines(state.Problems[0].Detail) || state.Providers["new"].Breaker.Failures != 0 {
			t.Errorf("the problems are %+v", state.Problems)
		}
	})
}
