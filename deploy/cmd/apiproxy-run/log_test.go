package main

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"os"
	"strings"
	"testing"

	"apiproxy.internal/shared/testkit"
	"apiproxy.internal/shared/testkit/waittest"
)

func TestOwnerSeesReplacedKeyAndNamedStatusPage(t *testing.T) {
	newFolder(t)
	file, err := os.ReadFile("apiproxy.yaml")
	testkit.Must(t, err)
	write(t, "apiproxy.yaml", strings.Replace(string(file), "value_env: WEATHER_KEY", "value_file: weather.key", 1))
	write(t, "weather.key", "secret-one")
	t.Setenv("APIPROXY_ALLOWED_HOSTS", "status.example.com")
	stderr, err := os.Create("stderr")
	testkit.Must(t, err)
	defer stderr.Close()
	p := &proxy{stdout: io.Discard, stderr: stderr}
	_, err = p.readSettings(append([]string{"--refuse-web-pages"}, anyPorts...))
	testkit.Must(t, err)
	g, err := p.start(t.Context())
	testkit.Must(t, err)
	defer g.Stop(context.Background())
	testkit.Must(t, g.WaitConverged(t.Context(), 1))

	for host, want := range map[string]int{"status.example.com": 200, "other.example.com": 403} {
		request, _ := http.NewRequest(http.MethodGet, "http://"+g.Controller.Addr().String()+"/status", nil)
		request.Host = host
		request.Header.Set("User-Agent", "Mozilla/5.0")
		response, err := http.DefaultClient.Do(request)
		testkit.Must(t, err)
		response.Body.Close()
		if response.StatusCode != want {
			t.Errorf("%s: got %d, want %d", host, response.StatusCode, want)
		}
	}

	write(t, "weather.key", "secret-two")
	var printed []byte
	waittest.Until(t, "the replacement is confirmed", func() bool {
		printed, _ = os.ReadFile("stderr")
		return bytes.Contains(printed, []byte("secret files replaced"))
	})
	if bytes.Count(printed, []byte("level=INFO")) != bytes.Count(printed, []byte(" replaced")) {
		t.Errorf("other lines below the log level are printed: %s", printed)
	}
}
