package main

import (
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"apiproxy.internal/loadtest/cluster"
	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/fakeprovider"
	"apiproxy.internal/shared/porttest"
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
	expect := func(t *testing.T, scripts, env []string, texts ...string) {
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
	t.Run("all run", func(t *testing.T) { expect(t, scripts, nil, "ok") })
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
