package commands

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"apiproxy.internal/shared/config"
)

func TestEveryPresetStartsAndHasAProbe(t *testing.T) {
	s, dir := newShell(t), t.TempDir()
	for _, preset := range config.Catalog() {
		file := filepath.Join(dir, preset+".yaml")
		line := "init " + preset + " --upstream http://127.0.0.1:1 -f " + file
		if code, out, errors := s.run(line); code != Done || !strings.Contains(out, "=YOUR_KEY ") {
			t.Errorf("%s: %d %s%s", line, code, out, errors)
		}
		if code, _, errors := s.run(line); code != Failed || !strings.Contains(errors, "exists") {
			t.Errorf("%s again: %d %s", line, code, errors)
		}
		p, err := presetOf(preset)
		if _, known := probeFor("renamed", &p); err != nil || !known {
			t.Errorf("%s has no probe: %v", preset, err)
		}
	}
}

func TestJudge(t *testing.T) {
	for _, row := range []struct {
		status                  int
		field, value, body, has string
	}{
		{200, "", "", `{"result":"0x1"}`, ""},
		{200, "", "", `{"error":{"message":"Must be authenticated!"}}`, "key"},
		{200, "Cache-Status", "api-proxy; hit", `{}`, "request"},
		{200, "X-Degraded", "cache", `{}`, "provider"},
		{200, "X-Degraded", "spare", `{}`, "provider"},
		{200, "Content-Type", "text/html", `<html>`, "host"},
		{400, "", "", `please change your root URL`, "host"},
		{401, "", "", ``, "key"},
		{403, "", "", `Monthly capacity limit exceeded`, "plan"},
		{404, "", "", ``, "host"},
		{429, "", "", ``, "plan"},
		{502, "Content-Type", "application/problem+json", `{"error_type":"ssl_error"}`, "host"},
		{503, "Content-Type", "application/problem+json", `{"error_type":"credential_missing"}`, "key"},
		{503, "", "", ``, "provider"},
	} {
		r := &http.Response{StatusCode: row.status, Header: http.Header{"X-Proxy-Request-Id": {"1"}, row.field: {row.value}}}
		if row.value == "application/problem+json" {
			r.Header.Set("X-Proxy-Generated", "response")
		}
		if v := judge(&config.Provider{}, nil, probe{}, r, []byte(row.body)); v.Problem != row.has {
			t.Errorf("%+v: %+v", row, v)
		}
	}
}

func TestRejectedKeyIsNamed(t *testing.T) {
	p := &config.Provider{Auth: config.Auth{Value: &config.SecretRef{Env: "ZERION_API_KEY"}}}
	for detail, want := range map[string]string{
		"the provider has rejected its key":     "has rejected ZERION_API_KEY",
		"this node has no key for the provider": "missing or disabled",
	} {
		if _, advice := judgeRefusal(p, "credential_missing", detail); !strings.Contains(advice, want) {
			t.Errorf("%s: %s", detail, advice)
		}
	}
}

func TestCloudflareProbe(t *testing.T) {
	for _, row := range []struct {
		status        int
		body, problem string
	}{
		{200, `{"result":{"status":"active"},"success":true}`, ""},
		{200, `{"result":{"status":"expired"},"success":true}`, "key"},
		{200, `{"result":{"status":"disabled"},"success":true}`, "key"},
		{401, `{"success":false}`, "key"},
	} {
		r := &http.Response{StatusCode: row.status, Header: http.Header{"X-Proxy-Request-Id": {"1"}}}
		v := judge(&config.Provider{}, nil, probes["cloudflare"], r, []byte(row.body))
		if v.Problem != row.problem || strings.Contains(v.Advice, "/accounts/ID/") != (row.problem != "") {
			t.Errorf("%+v: %+v", row, v)
		}
	}
}

func TestFirstStumbles(t *testing.T) {
	s, dir := newShell(t), t.TempDir()
	large := filepath.Join(dir, "large.yaml")
	if err := os.WriteFile(large, make([]byte, 2<<20), 0o600); err != nil {
		t.Fatal(err)
	}
	for line, says := range map[string]string{
		"limits set per_ip 5 --reason a\x1bb": "one line",
		"check " + large:                      "larger than 1 MiB",
		"check \x1b[2J":                       "open ?[2J",
		"init coingecko-free":                 "coingecko-demo",
		"init quicknode":                      "--upstream",
		"providers add weather":               "upstream=URL",
		"providers set a canary":              "FIELD=VALUE",
		"providers set a b=1 b.c=2":           "twice",
	} {
		if code, _, errors := s.run(line); code == Done || !strings.Contains(errors, says) {
			t.Errorf("%q: %d %s", line, code, errors)
		}
	}
	if code, _, errors := s.run("man " + filepath.Join(dir, "new", "man1")); code != Done {
		t.Error(errors)
	}
	for word, want := range map[string]string{"https://proxy/a?b=c": "/a?b=c", "localhost:8080/a": "/a", "job/17": "job/17"} {
		if got := withoutOrigin(word); got != want {
			t.Errorf("%s becomes %s", word, got)
		}
	}
}
