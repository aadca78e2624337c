package cluster

import (
	"fmt"
	"html"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/clustertest"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/status"
)

// slowPace is that of 10,000 credits a month.
const slowPace = 4 * time.Minute

// incidents each have a provider of their own. It responds with the status at the end of the path.
var incidents = []struct{ provider, path, kind, cause string }{
	{"wrongkey", "/ROUND/401", "key_out", "credential"},
	{"oneurl", "/401", "key_rejected", "credential"},
	{"forbidden", "/403", "key_rejected", "credential"},
	{"budget", "/200", "budget_spent", "budget"},
	{"month", "/200", "quota_spent", "quota"},
	{"broken", "/ROUND/503", "breaker_open", "circuit_breaker"},
	{"stranger", "/200?proxy_token=TOKEN", "not_served", "unknown_caller"},
	{"denied", "/secret/200", "not_served", "denied"},
	{"unpriced", "/batch/200", "not_served", "unpriced"},
	{"limited", "/200", "not_served", "per_provider"},
}

const incidentsConfig = `
rate_limit: {per_provider: {limited: {rate: 1/h, burst: 2}, idle: {rate: 10}}}
plans:
  tiny: {windows: {month: {limit: 1, per: month}}}
  small:
    windows: {month: {limit: 10000, per: month}}
    costs: [{path: /batch/*, unpriced: true}]
    signals: [{status: 401, means: bad_key}]
providers:
  wrongkey: {COMMON, plan: small}
  oneurl: {COMMON, plan: small}
  forbidden: {COMMON}
  budget: {COMMON, plan: small}
  month: {COMMON, plan: tiny}
  broken: {COMMON, circuit_breaker: {failure_threshold: 2, timeout: 30m}}
  stranger: {COMMON}
  denied: {COMMON}
  unpriced: {COMMON, plan: small}
  limited: {COMMON}
  stray: {COMMON}
  idle: {COMMON}
callers:
  job:
    addresses: [0.0.0.0/0]
    deny: {denied: [{path: /secret/*}]}
    budgets: {budget: {month: {limit: 1, per: month}}, unpriced: {month: {limit: 1000, per: month}}}
`

func fileWith(t *testing.T, content string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "secret")
	rig.Must(t, os.WriteFile(file, []byte(content), 0o600))
	return file
}

// withStatusProvider replaces COMMON by the settings of a provider that responds with the status at the end of the path.
func withStatusProvider(t *testing.T, yaml string) string {
	t.Helper()
	provider := e2e.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		code, _ := strconv.Atoi(filepath.Base(r.URL.Path))
		w.Header().Set("Cache-Control", "no-store")
		w.WriteHeader(code)
	}))
	return strings.ReplaceAll(yaml, "COMMON", fmt.Sprintf("upstream: %q, retry: {times: 0}, auth: {type: bearer, value_file: %q}", provider.URL, fileWith(t, "a-key-for-tests")))
}

// stageIncidents ends three minutes after the last request.
func (b *bench) stageIncidents() {
	b.Get(b.URL(0) + "/stray/404")
	for round, pause := range []time.Duration{slowPace, slowPace, 3 * time.Minute} {
		fill := strings.NewReplacer("ROUND", strconv.Itoa(round), "TOKEN", config.GenerateToken())
		for _, row := range incidents {
			b.Get(b.URL(round/2%len(b.Nodes)) + "/" + row.provider + fill.Replace(row.path))
		}
		time.Sleep(pause) // virtual
	}
}

// problemAt is the problem that affects a provider's requests, and the cause.
func problemAt(doc *status.Document, provider string) (kind, cause string) {
	for _, p := range doc.Problems {
		for _, effect := range p.Effects {
			if effect.Provider == provider {
				return p.Kind, effect.Cause
			}
		}
	}
	return "", ""
}

func checkIncidents(t *testing.T, doc *status.Document) {
	t.Helper()
	for _, row := range incidents {
		kind, cause := problemAt(doc, row.provider)
		if hour := doc.Providers[row.provider].LastHour; kind != row.kind || cause != row.cause || hour.Total() != 3 {
			t.Errorf("%+v: got %q, %q and %+v", row, kind, cause, hour)
		}
	}
	if kind, _ := problemAt(doc, "stray"); kind != "" {
		t.Error("one 404 needs attention")
	}
	for name, want := range map[string]string{"idle": status.KeyUntried, "oneurl": status.KeyRejected, "forbidden": status.KeyRejected, "limited": status.KeyOK} {
		if p := doc.Providers[name]; p.KeyState() != want || p.Credential != "ok" || p.LastSuccess.IsZero() == (want == status.KeyOK) {
			t.Errorf("the key of %s is %s, want %s: %+v", name, p.KeyState(), want, p)
		}
	}
}

// checkRecovery serves requests at the first node, which ends the problems of all nodes.
func (b *bench) checkRecovery(t *testing.T, read func() status.Document) {
	t.Helper()
	for _, name := range []string{"oneurl", "forbidden", "denied"} {
		response := b.Get(b.URL(0) + "/" + name + "/200")
		time.Sleep(15 * time.Second) // virtual
		if name == "denied" {
			time.Sleep(12 * time.Minute) // virtual; refusals stay listed for 15 minutes
		}
		doc := read()
		p := doc.Providers[name]
		if kind, _ := problemAt(&doc, name); response.Status != http.StatusOK || kind != "" || p.KeyState() != status.KeyOK {
			t.Errorf("%s after status %d: problem %q, key %s", name, response.Status, kind, p.KeyState())
		}
	}
}

func TestSlowIncidentsAtAStandaloneNode(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		b := &bench{clustertest.NewBench(e2e.Start(t, 1, withStatusProvider(t, incidentsConfig)))}
		b.stageIncidents()
		checkIncidents(t, new(b.Nodes[0].Status()))
		rig.Must(t, b.Reload())
		if p := b.Nodes[0].Status().Providers["oneurl"]; p.KeyState() != status.KeyRejected {
			t.Errorf("after a reload the key is %s", p.KeyState())
		}
		b.checkRecovery(t, b.Nodes[0].Status)
	})
}

func TestSlowIncidentsInACluster(t *testing.T) {
	e2e.Slow(t)
	var page, document string
	e2e.Virtual(t, func(t *testing.T) {
		hook := &chat{}
		notify := fmt.Sprintf("notify: [{url_file: %q, events: [key_out]}]", fileWith(t, e2e.NewServer(t, hook).URL))
		b := start(t, 2, withStatusProvider(t, incidentsConfig+notify))
		b.stageIncidents()
		b.Link(1).Cut()
		time.Sleep(5 * time.Second) // virtual
		page = b.API("GET", "/status", "", "Accept", "text/html").Body
		document = b.API("GET", "/status", "").Body
		b.Link(1).Heal()
		b.checkRecovery(t, b.Controller.Status)
		checkKeyNotifications(t, hook)
		if usage := b.API("GET", "/api/v1/usage?by=provider&provider=limited", "").Body; !strings.Contains(usage, `"refused":1,`) {
			t.Errorf("usage lacks the refusal: %s", usage)
		}
	})
	var doc status.Document
	clustertest.Decode(t, document, &doc)
	checkIncidents(t, &doc)
	want := []string{"Share withheld for a silent node", "The last one was 3", "callers.job.allow_unpriced"}
	for _, p := range doc.Problems {
		if p.Kind != "node_silent" { // The displays merge it with the node's withheld share.
			want = append(want, p.Text, p.Remedy, p.Command)
		}
	}
	for name, text := range map[string]string{"page": html.UnescapeString(page), "command": statusCommand(t, document)} {
		for _, part := range want {
			if !strings.Contains(text, part) {
				t.Errorf("the %s lacks %q", name, part)
			}
		}
	}
}

func checkKeyNotifications(t *testing.T, hook *chat) {
	t.Helper()
	_, posted := hook.got()
	var events []string
	for _, n := range posted {
		events = append(events, n.Provider+" "+n.Event)
	}
	slices.Sort(events)
	if !slices.Equal(events, []string{"forbidden key_rejected", "oneurl key_rejected", "wrongkey key_out"}) {
		t.Errorf("posted %q", events)
	}
}

// statusCommand is what apiproxy status prints of a document. A process cannot enter virtual time.
func statusCommand(t *testing.T, document string) string {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprint(w, document)
	}))
	defer server.Close()
	bin, err := rig.CurrentBin(rig.CommandPackage)
	rig.Must(t, err)
	out, err := exec.CommandContext(t.Context(), filepath.Join(bin, "apiproxy"), "status", "--server", server.URL).CombinedOutput()
	t.Logf("%s", out)
	rig.Must(t, err)
	return string(out)
}

func TestHealthyDayRaisesNothing(t *testing.T) {
	e2e.Slow(t)
	e2e.Virtual(t, func(t *testing.T) {
		c := e2e.Start(t, 1, withStatusProvider(t, `
plans: {small: {windows: {month: {limit: 10000, per: month}, day: {limit: 330, per: day}, minute: {limit: 30, per: minute}}}}
providers: {api: {COMMON, plan: small}}`))
		// 162 requests are half the even pace: bursts of 16 every four hours, and single ones with a stray 404.
		for turn := range 72 {
			codes := []int{http.StatusOK}
			switch turn % 12 {
			case 0:
				codes = slices.Repeat(codes, 16)
			case 5:
				codes[0] = http.StatusNotFound
			}
			for _, code := range codes {
				if got := c.Client.Get(fmt.Sprint(c.URL(0), "/api/", code)); got.Status != code {
					t.Fatalf("turn %d: %d %s", turn, got.Status, got.Body)
				}
			}
			for _, pause := range []time.Duration{2 * time.Second, 3 * time.Minute, 17 * time.Minute} {
				time.Sleep(pause) // virtual
				if doc := c.Nodes[0].Status(); doc.Problems != nil || doc.Providers["api"].LastHour.Total() > 18 {
					t.Fatalf("turn %d: %+v, %+v", turn, doc.Problems, doc.Providers["api"].LastHour)
				}
			}
		}
	})
}
