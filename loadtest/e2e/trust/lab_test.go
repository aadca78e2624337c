package trust

import (
	"crypto/rand"
	"fmt"
	"io"
	"net/http"
	"net/http/httputil"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/relay"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/testkit/porttest"
	"apiproxy.internal/shared/testkit/waittest"
)

const (
	markerInfix      = "-marker-"
	requestSeparator = "\n--- request\n"
)

const configuration = `
plans: {any: {windows: {day: {limit: 1M, per: day}}}}
proxy:
  cache_size: 0
  trusted_proxies: [127.0.0.1/32]
  egress_proxy: {url: EGRESS, no_proxy: [127.0.0.1], username_file: DIR/user, password_file: DIR/egress}
callers:
  app: {tokens: [{value_file: DIR/caller}, {value_file: DIR/second-caller}]}
providers:
  keyed: {upstream: PROVIDER/keyed, cache_mode: default, plan: any, auth: {type: bearer, value_file: DIR/filekey}}
  second: {upstream: PROVIDER/second, auth: {type: query, param: key, value_env: ENV_KEY}}
  far: {upstream: "https://far.test"}
notify: [{url_file: DIR/webhook}]
tracing: {endpoint: COLLECTOR, sample: 100%}
`

// lab is a cluster whose secrets are markers, with a mock at each place that it may contact.
type lab struct {
	*rig.Cluster
	t          *testing.T
	client     *e2e.Client
	controller *rig.Server // It is the first one, which may forward to the leader.
	adminPort  string      // It is the second node's, which has TLS too. The first has neither.
	natsURLs   []string    // They bypass the recording of the link.
	secretDir  string
	urls       map[string]string   // by place
	seen       map[string]*e2e.Log // by place
	values     map[string][]string // These are all that a secret has had, by its id.

	mu         sync.Mutex
	tokens     map[party]string
	revokedKey string // The provider rejects it.
}

func startLab(t *testing.T, controllers int, switches bool) *lab {
	l := &lab{
		t: t, client: e2e.NewClient(t), secretDir: t.TempDir(), tokens: map[party]string{},
		urls: map[string]string{}, seen: map[string]*e2e.Log{inResponses: {}, inFiles: {}, onLink: {}}, values: map[string][]string{},
	}
	l.client.Transport.DisableKeepAlives = true
	for _, place := range []string{atProvider, atChat, atEgress, atCollector, atThief} {
		l.startMock(place)
	}
	l.writeSecrets()
	common := []string{"ENV_KEY=" + l.newValue("envkey"), "OTEL_EXPORTER_OTLP_HEADERS=x-key=" + l.newValue("tracing")}
	if !switches {
		common = append(common, "APIPROXY_SECURE_LINK=false", "APIPROXY_SECURE_ROUTES=false", "APIPROXY_BIND_KEYS=false", "APIPROXY_REFUSE_WEB_PAGES=false")
	}
	seed := strings.NewReplacer("DIR", l.secretDir, "PROVIDER", l.urls[atProvider], "EGRESS", l.urls[atEgress], "COLLECTOR", l.urls[atCollector]).Replace(configuration)
	l.Cluster = rig.NewForTest(t, rig.Options{
		Seed: []byte(seed), SeedNodes: true, Token: l.tokenOf(admin),
		NodeEnv: common, ControllerEnv: common, NodeFlags: []string{"--nats-secret-file", l.path("nats")},
	}, controllers, 2)
	for _, c := range l.Controllers {
		c.Flags = []string{
			"--admin-token-file", l.path("admin"), "--tokens-file", l.path("named"), "--cluster-secret-file", l.path("cluster"),
			"--nats-secret-file", l.path("controller-nats"), "--nats-previous-secret-file", l.path("previous-nats"),
		}
	}
	l.adminPort = fmt.Sprint("127.0.0.1:", porttest.Port(t))
	l.Nodes[1].Flags = []string{"--admin-listen", l.adminPort, "--tls-cert", l.path("certificate"), "--tls-key", l.path("private")}
	l.recordLink()
	rig.Must(l.t, l.Start())
	l.AwaitShares(t)
	for _, url := range []string{l.Nodes[0].URL(), "http://" + l.adminPort} {
		waittest.Until(l.t, "the nodes' shares", func() bool { return l.client.Get(url+"/ready").Status == http.StatusOK })
	}
	l.controller = l.Controllers[0]
	l.useSecrets()
	return l
}

func (l *lab) writeSecrets() {
	l.replace(l.path("user"), "user")
	for _, id := range []string{"filekey", "egress", "cluster"} {
		l.replace(l.path(id), l.newValue(id))
	}
	l.replace(l.path("webhook"), l.urls[atChat]+"/"+l.newValue("webhook"))
	l.replace(l.path("caller"), l.newToken(caller, "caller"))
	l.replace(l.path("second-caller"), l.newValue("caller"))
	l.replace(l.path("nats"), l.newToken(node, "nats"))
	l.replace(l.path("controller-nats"), l.tokenOf(node))
	l.writeAPITokens()
	l.writeCertificate()
}

func (l *lab) writeAPITokens() {
	l.replace(l.path("admin"), l.newToken(admin, "admin"))
	l.replace(l.path("named"), "vera viewer "+l.newToken(viewer, "named")+"\nomar operator "+l.newToken(operator, "named")+"\n")
}

// useSecrets sends each secret to its destination.
func (l *lab) useSecrets() {
	for _, provider := range []string{"keyed", "second", "far"} {
		l.statusOf(caller, l.Nodes[0].URL(), "GET /"+provider+"/data")
	}
	l.call(http.MethodPost, "/api/v1/notify/test", "")
	waittest.Until(l.t, "a trace", func() bool { return l.seen[atCollector].String() != "" })
}

// startMock records all requests. Like some real providers, it repeats its credential in an error.
func (l *lab) startMock(place string) {
	log := new(e2e.Log)
	l.seen[place] = log
	l.urls[place] = e2e.NewServer(l.t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		text, _ := httputil.DumpRequest(r, true)
		log.Write(append([]byte(requestSeparator), text...))
		l.mu.Lock()
		defer l.mu.Unlock()
		credential := r.Header.Get("Authorization")
		switch {
		case r.Method == http.MethodConnect:
			w.WriteHeader(http.StatusForbidden)
		case place == atProvider && (r.URL.Query().Has("key") || credential == "Bearer "+l.revokedKey):
			http.Error(w, "rejected: "+credential+r.URL.RawQuery, http.StatusBadRequest)
		default:
			io.WriteString(w, `{"used":0}`)
		}
	})).URL
}

func (l *lab) recordLink() {
	l.natsURLs = strings.Split(l.NATSURL(), ",")
	var relayed []string
	for _, url := range l.natsURLs {
		r, err := relay.New("127.0.0.1:0", strings.TrimPrefix(url, "nats://"))
		rig.Must(l.t, err)
		l.t.Cleanup(r.Close)
		r.Record(l.seen[onLink])
		relayed = append(relayed, "nats://"+r.Addr())
	}
	l.NodeNATS = strings.Join(relayed, ",")
}

func (l *lab) path(name string) string { return filepath.Join(l.secretDir, name) }

// replace changes a file in one step, as a secret manager does.
func (l *lab) replace(path, text string) {
	rig.Must(l.t, os.WriteFile(path+".new", []byte(text), 0o600))
	rig.Must(l.t, os.Rename(path+".new", path))
}

func (l *lab) newValue(id string) string {
	value := id + markerInfix + rand.Text()
	l.values[id] = append(l.values[id], value)
	return value
}

func (l *lab) newToken(who party, id string) string {
	value := l.newValue(id)
	l.setToken(who, value)
	return value
}

func (l *lab) setToken(who party, value string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.tokens[who] = value
}

func (l *lab) tokenOf(who party) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.tokens[who]
}

// do records the response. It reads no stream.
func (l *lab) do(r *http.Request) (status int, body string) {
	response, err := l.client.Do(r)
	if err != nil {
		return 0, err.Error()
	}
	defer response.Body.Close()
	text, _ := httputil.DumpResponse(response, response.Header.Get("Content-Type") != "text/event-stream")
	l.seen[inResponses].Write(text)
	return response.StatusCode, string(text)
}

// try is a request of the admin.
func (l *lab) try(method, path, yaml string) (status int, body string) {
	r, err := http.NewRequestWithContext(l.t.Context(), method, l.controller.URL()+path, strings.NewReader(yaml))
	rig.Must(l.t, err)
	r.Header.Set("Authorization", "Bearer "+l.tokenOf(admin))
	r.Header.Set("Content-Type", "application/yaml")
	return l.do(r)
}

// call is a request of the admin that has to succeed.
func (l *lab) call(method, path, yaml string) string {
	l.t.Helper()
	status, body := l.try(method, path, yaml)
	if status != http.StatusOK {
		l.t.Fatalf("%s %s\n%s\n%s", method, path, yaml, body)
	}
	return body
}
