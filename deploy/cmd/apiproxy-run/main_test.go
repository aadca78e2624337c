package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/deploy/oneprocess"
	"apiproxy.internal/shared/files/durable"
	"apiproxy.internal/shared/testkit"
)

var anyPorts = []string{"--listen=127.0.0.1:0", "--control-listen=127.0.0.1:0"}

// newFolder makes the current folder one with a configuration. Its provider returns the key it got.
func newFolder(t *testing.T) (upstream *httptest.Server) {
	t.Chdir(t.TempDir())
	t.Setenv("WEATHER_KEY", "")
	upstream = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, strings.TrimPrefix(r.Header.Get("X-Key"), "secret-"))
	}))
	t.Cleanup(upstream.Close)
	write(t, "apiproxy.yaml", `
plans: {small: {windows: {month: {limit: 100000, per: month}}}}
providers:
  weather:
    upstream: `+upstream.URL+`
    plan: small
    cache_mode: "off"
    auth: {type: header, header: X-Key, value_env: WEATHER_KEY}`)
	write(t, ".env", "WEATHER_KEY=secret-one")
	return upstream
}

func TestErrorsSayWhatToDo(t *testing.T) {
	for want, spoil := range map[string]func(t *testing.T, usedAddr string) (args []string){
		"apiproxy.yaml does not exist; create it with apiproxy init": func(t *testing.T, _ string) []string {
			testkit.Must(t, os.Remove("apiproxy.yaml"))
			return nil
		},
		"add WEATHER_KEY=YOUR_KEY to .env": withEnvFile("OTHER="),
		"WEATHER_KEY is still YOUR_KEY":    withEnvFile("WEATHER_KEY=YOUR_KEY"),
		".env: line 1: write NAME=value":   withEnvFile("WEATHER_KEY: secret-one"),
		"providers.p.auth: the referenced environment variable is not set": func(t *testing.T, _ string) []string {
			write(t, "apiproxy.yaml", "providers: {p: {upstream: 'http://127.0.0.1:1', auth: {type: query, param: k, value_env: secret1}}}")
			return nil
		},
		"run: --listen 127.0.0.1:":         func(_ *testing.T, used string) []string { return []string{"--listen", used} },
		"run: --control-listen 127.0.0.1:": func(_ *testing.T, used string) []string { return []string{"--control-listen", used} },
		"already running with the data directory apiproxy-data": func(t *testing.T, used string) []string {
			unlock, err := durable.Lock("apiproxy-data", "")
			testkit.Must(t, err)
			t.Cleanup(unlock)
			return []string{"--control-listen", used}
		},
	} {
		t.Run(want, func(t *testing.T) {
			args := spoil(t, newFolder(t).Listener.Addr().String())
			var said strings.Builder
			code := run(append(anyPorts, args...), io.Discard, &said)
			if code == 0 || !strings.Contains(said.String(), want) || strings.Contains(said.String(), "secret-one") || strings.Contains(said.String(), "secret1") {
				t.Errorf("exit code %d: %s", code, &said)
			}
		})
	}
}

func withEnvFile(text string) func(*testing.T, string) []string {
	return func(t *testing.T, _ string) []string {
		write(t, ".env", text)
		return nil
	}
}

func TestFlagsWinOverTheEnvironmentAndThatOverTheFile(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("APIPROXY_LISTEN", ":2")
	t.Setenv("APIPROXY_CONTROL_LISTEN", ":2")
	t.Setenv("APIPROXY_LOG_DIR", "")
	write(t, ".env", "APIPROXY_LISTEN=:3\nAPIPROXY_CONTROL_LISTEN=:3\nAPIPROXY_LOG_DIR=-")
	var p proxy
	_, err := p.readSettings([]string{"--listen=:1", "--config=a/b.yml"})
	if err != nil || p.listen != ":1" || p.controlListen != ":2" || p.logDir != "-" || p.dataDir != "a/b-data" || p.boundsLogs {
		t.Errorf("%+v, %v", &p, err)
	}
}

// The first run has a second node, as allinone would. The next run counts what that node has spent.
func TestReloadAndRestart(t *testing.T) {
	newFolder(t)
	began := time.Now().UTC()
	p := &proxy{stdout: io.Discard, stderr: io.Discard}
	_, err := p.readSettings(anyPorts)
	testkit.Must(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()

	var first oneprocess.Group
	common := oneprocess.Common{Dir: p.dataDir, LogDir: p.logDir, Secret: "secret-of-the-nodes"}
	first.Controller, err = oneprocess.StartController(ctx, p.controllerOptions(common))
	testkit.Must(t, err)
	for i := range 2 {
		n, err := oneprocess.StartNode(p.withNodeFlags(common.NodeOptions(i, p.listen, first.Controller.NATSAddr())))
		testkit.Must(t, err)
		first.Nodes = append(first.Nodes, n)
	}
	testkit.Must(t, first.WaitConverged(ctx, 2))
	expectKey(t, first.Nodes[1].Addr().String(), "one")
	write(t, ".env", "WEATHER_KEY=${OTHER}")
	if p.reload(first) == nil || os.Getenv("WEATHER_KEY") != "secret-one" {
		t.Error("an unreadable key did not stop the reload")
	}
	write(t, ".env", "WEATHER_KEY=secret-two\nURL=${OTHER}")
	p.reload(first)
	expectKey(t, first.Nodes[0].Addr().String(), "two")
	testkit.Must(t, first.Stop(ctx))

	g, err := p.start(ctx)
	testkit.Must(t, err)
	defer func() { testkit.Must(t, g.Stop(ctx)) }()
	month := g.Controller.Status().Providers["weather"].Accounts[0].Windows[0]
	if time.Now().UTC().Month() == began.Month() && (int(month.Used) != 2 || month.Unaccounted != 0) {
		t.Errorf("want 2 used: %+v", month)
	}
	if durable.Exists("apiproxy-data/node-2") || !durable.Exists("apiproxy-data/node-2.retired") {
		t.Error("the second node is not retired")
	}
	expectKey(t, g.Nodes[0].Addr().String(), "two")
}

// Signals are handled only after the start, so it must not wait for a drained node to become ready.
func TestStartWithDrainedNode(t *testing.T) {
	newFolder(t)
	p := &proxy{stdout: io.Discard, stderr: io.Discard}
	_, err := p.readSettings(anyPorts)
	testkit.Must(t, err)
	p.adminToken = "token-of-the-operator"
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	first, err := p.start(ctx)
	testkit.Must(t, err)
	url := fmt.Sprintf("http://%s/api/v1/nodes/%s/drain?wait=30s", first.Controller.Addr(), first.Nodes[0].ID())
	drain, err := http.NewRequestWithContext(ctx, http.MethodPost, url, nil)
	testkit.Must(t, err)
	drain.Header.Set("Authorization", "Bearer "+p.adminToken)
	response, err := http.DefaultClient.Do(drain)
	testkit.Must(t, err)
	testkit.Must(t, response.Body.Close())
	testkit.Must(t, first.Stop(ctx))

	g, err := p.start(ctx)
	testkit.Must(t, err)
	defer func() { testkit.Must(t, g.Stop(ctx)) }()
	testkit.Must(t, g.WaitConverged(ctx, 1))
	if why := g.Nodes[0].Unready(); why != "draining" {
		t.Errorf("the drain returned %s, and after the restart the node is %q", response.Status, why)
	}
	expectKey(t, g.Nodes[0].Addr().String(), "one")
}

func expectKey(t *testing.T, addr, want string) {
	t.Helper()
	response, err := http.Get("http://" + addr + "/weather/today")
	testkit.Must(t, err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil || string(body) != want {
		t.Errorf("got %s, %v; want %s", body, err, want)
	}
}

func write(t *testing.T, path, text string) {
	t.Helper()
	testkit.Must(t, os.WriteFile(path, []byte(text), 0o600))
}
