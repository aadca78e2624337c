package main

import (
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/fakeprovider"
	"apiproxy.internal/loadtest/internal/cluster"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/testkit/porttest"
)

// The project does not fetch k6, so testdata/standin.mjs calls the functions of its scripts. The
// cluster is that of "make load".
func TestK6Scripts(t *testing.T) {
	node, err := exec.LookPath("node")
	if err != nil {
		e2e.Unavailable(t, "node is not installed (apt-get install nodejs)")
	}
	const token = "token-of-the-load-tests"
	c := e2e.Start(t, 2, "{}", func(o *cluster.Options) {
		o.ConfigFile, o.ControlListen, o.Token = "../../k6/config.yaml", "127.0.0.1:0", token
	})
	scripts := k6Scripts(t)
	// expect runs the scripts, and wants each of the texts after each script's name.
	expect := func(t *testing.T, scripts, env []string, texts ...string) string {
		cmd := exec.CommandContext(t.Context(), node, append([]string{"--experimental-vm-modules", "--no-warnings", "testdata/standin.mjs"}, scripts...)...)
		cmd.Env = append([]string{"PROXY=" + strings.Join(c.URLs(""), ","), "ORACLE=" + c.ProviderURL(), "CONTROL=" + c.ControlURL(), "TOKEN=" + token, "PATHS=1"}, env...)
		out, err := cmd.CombinedOutput()
		for _, script := range scripts {
			for _, text := range texts {
				want := filepath.Base(script) + ": " + text
				if err != nil || !strings.Contains(string(out), want) {
					t.Fatalf("want %q, got %v:\n%s", want, err, out)
				}
			}
		}
		return string(out)
	}
	const waits = "setup waits 30 s after 0 writes"
	load := []string{"../../k6/load.js"}
	noOracle := "ORACLE=http://" + porttest.Addr(t)

	t.Run("all wait if the fake provider is another one", func(t *testing.T) {
		other := fakeprovider.New(fakeprovider.Options{})
		server := httptest.NewServer(other.Handler())
		defer server.Close()
		expect(t, scripts, []string{"ORACLE=" + server.URL}, "warning: "+c.URL(0)+"/zerion does not lead to the fake provider", waits)
	})
	t.Run("no fake provider", func(t *testing.T) { expect(t, load, []string{noOracle, "ALLOW_REAL=0"}, waits) })
	t.Run("ALLOW_REAL", func(t *testing.T) { expect(t, load, []string{noOracle, "ALLOW_REAL=1"}, "ok") })
	soak := []string{"../../k6/soak.js"}
	for duration, want := range map[string]string{
		"1d": "watch sleeps 86399 s of at most 86700s", "2d12h": "watch sleeps 215999 s of at most 216300s",
		"48h": "watch sleeps 172799 s of at most 173100s", "1h30m": "watch sleeps 5399 s", "1500ms": "watch sleeps 0.5 s", "90000": "watch sleeps 89 s",
		"1w": `"1w" is not a duration`, "1h30": `"1h30" is not a duration`,
	} {
		t.Run("soak for "+duration, func(t *testing.T) { expect(t, soak, []string{"ALLOW_REAL=1", "DURATION=" + duration}, want) })
	}
	t.Run("soak without metrics", func(t *testing.T) {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "up 1\n") }))
		defer server.Close()
		expect(t, soak, []string{"ALLOW_REAL=1", "PROXY=" + c.URL(0) + "," + server.URL}, "process_resident_memory_bytes cannot be read")
	})
	for script, second := range map[string]string{"batch_job.js": http.MethodPatch, "noisy_neighbour.js": http.MethodPut} {
		t.Run(script+" undoes half a setup", func(t *testing.T) {
			before := publishedConfig(t, c.ControlURL(), token)
			out := expect(t, []string{"../../k6/" + script}, []string{"ALLOW_REAL=1", "CONTROL=" + failing(t, c.ControlURL(), second)}, "")
			if after := publishedConfig(t, c.ControlURL(), token); !strings.Contains(out, "cannot be changed") || !after.Equal(before) {
				t.Errorf("%s has left\n%s\nin place of\n%s", out, after.Short(), before.Short())
			}
		})
	}
	t.Run("all run", func(t *testing.T) {
		if out := expect(t, scripts, nil, "ok"); strings.Contains(out, "drops the value") {
			t.Error(out)
		}
	})
}

// failing returns the URL of a relay to a controller, which fails all requests with one method.
func failing(t *testing.T, controller, method string) string {
	target, err := url.Parse(controller)
	if err != nil {
		t.Fatal(err)
	}
	relay := httputil.NewSingleHostReverseProxy(target)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == method {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		relay.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	return server.URL
}

func publishedConfig(t *testing.T, controller, token string) *config.Document {
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, controller+"/api/v1/config", nil)
	if err != nil {
		t.Fatal(err)
	}
	request.Header.Set("Authorization", "Bearer "+token)
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = response.Body.Close() }()
	text, _ := io.ReadAll(response.Body) // A part of it does not parse.
	doc, _, err := config.ParsePublished(text)
	if err != nil {
		t.Fatal(err)
	}
	return doc
}

// k6Scripts returns the scripts. breaker.js comes last, because it may leave a breaker open.
func k6Scripts(t *testing.T) []string {
	const breaker, lib = "../../k6/breaker.js", "../../k6/lib.js"
	files, err := filepath.Glob("../../k6/*.js")
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range append([]string{"testdata/standin.mjs", "testdata/transport.mjs"}, files...) {
		_, err = os.Stat(file) // Go's test cache then notices an edit.
		if err != nil {
			t.Fatal(err)
		}
	}
	return append(slices.DeleteFunc(files, func(file string) bool { return file == breaker || file == lib }), breaker)
}
