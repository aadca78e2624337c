package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"apiproxy.internal/shared/testkit"
)

func TestAPICannotSendKeysElsewhere(t *testing.T) {
	newFolder(t)
	t.Setenv("APIPROXY_BIND_KEYS", "")
	t.Setenv("WEATHER_KEY_HOSTS", "")
	const env = "WEATHER_KEY=secret-one\n"
	write(t, ".env", env)
	write(t, "unrelated.txt", "secret-two")
	var received atomic.Int64
	other := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { received.Add(1) }))
	defer other.Close()
	p := &proxy{stdout: io.Discard, stderr: io.Discard}
	_, err := p.readSettings(anyPorts)
	testkit.Must(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	g, err := p.start(ctx)
	testkit.Must(t, err)
	defer func() { testkit.Must(t, g.Stop(ctx)) }()
	send := func(method, url, body string) (int, string) {
		request, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
		testkit.Must(t, err)
		request.Header.Set("Content-Type", "application/json")
		if strings.Contains(url, "/api/") {
			request.Header.Set("Authorization", "Bearer "+adminTokenOf(t, g))
		}
		response, err := http.DefaultClient.Do(request)
		testkit.Must(t, err)
		defer response.Body.Close()
		text, err := io.ReadAll(response.Body)
		testkit.Must(t, err)
		return response.StatusCode, string(text)
	}

	code, text := send(http.MethodPatch, fmt.Sprintf("http://%s/api/v1/config?wait=30s", g.Controller.Addr()), fmt.Sprintf(`{"providers": {
		"variable": {"upstream": %[1]q, "auth": {"type": "bearer", "value_env": "WEATHER_KEY"}},
		"file": {"upstream": %[1]q, "auth": {"type": "bearer", "value_file": "unrelated.txt"}}}}`, other.URL))
	if code != http.StatusOK {
		t.Fatal(code, text)
	}
	node := g.Nodes[0].Addr().String()
	line := "WEATHER_KEY_HOSTS=" + other.URL
	for provider, want := range map[string]string{"variable": line, "file": other.URL + " to unrelated.txt.hosts"} {
		code, text = send(http.MethodGet, "http://"+node+"/"+provider+"/x", "")
		if code != http.StatusServiceUnavailable || !strings.Contains(text, want) || strings.Contains(text, "secret-") || received.Load() != 0 {
			t.Errorf("%s: %d %s; the other host has %d requests", provider, code, text, received.Load())
		}
	}
	expectKey(t, node, "one")

	write(t, ".env", env+line)
	testkit.Must(t, p.reload(g))
	code, text = send(http.MethodGet, "http://"+node+"/variable/x", "")
	if code != http.StatusOK {
		t.Errorf("with the line: %d %s", code, text)
	}

	dryRun := fmt.Sprintf("http://%s/api/v1/config?dry_run=true", g.Controller.Addr())
	for upstream, warns := range map[string]bool{other.URL + "/v2": false, "https://new.example.com": true} {
		code, text = send(http.MethodPatch, dryRun, fmt.Sprintf(`{"providers": {"variable": {"upstream": %q}}}`, upstream))
		if code != http.StatusOK || strings.Contains(text, "not permitted") != warns || strings.Contains(text, line+",new.example.com") != warns {
			t.Errorf("a dry run for %s: %d %s", upstream, code, text)
		}
	}
}
