package commands

import (
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"apiproxy.internal/shared/config"
)

func TestUntrustedNodeAdvisesTLSCA(t *testing.T) {
	node := httptest.NewTLSServer(http.NotFoundHandler())
	defer node.Close()
	a := &app{Lookup: func(string) (string, bool) { return "", false }}
	send := func() error {
		doc := &config.Document{Providers: map[string]config.Provider{"weather": {}}}
		_, err := a.test(t.Context(), nil, doc, "weather", testFlags{proxy: node.URL, path: "/"})
		return err
	}
	err := send()
	if err == nil || !strings.Contains(err.Error(), "--tls-ca") || strings.Contains(err.Error(), "--proxy") {
		t.Errorf("without the CA: %v", err)
	}

	a.settings.tlsCA = filepath.Join(t.TempDir(), "ca.pem")
	err = os.WriteFile(a.settings.tlsCA, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: node.Certificate().Raw}), 0o600)
	if err != nil {
		t.Fatal(err)
	}
	err = send()
	if err != nil {
		t.Errorf("with the CA: %v", err)
	}
}

func TestNewKeyAdvice(t *testing.T) {
	accounts := []config.ResolvedAccount{{Name: "shared"}, {Name: "p/a", Windows: []config.Window{{Of: "day"}}}}
	for detail, want := range map[string]string{
		"the window month of account p/a is closed: the provider reports that it is exhausted":     "resume p/a",
		"the window month of account shared is closed":                                             "resume PROVIDER/ACCOUNT",
		"the window day of account p/a, 9 requests per day, is used up: 0 left, resets on 2 May":   "used p/a day UNITS",
		"the window $(id) of account p/a;id, is used up: 0 left, resets on 2 May":                  "used PROVIDER/ACCOUNT WINDOW UNITS",
		"the window second of account a, 3 requests per 1s, is used up":                            "",
		"the budget day of caller c at a, 9 requests per day, is used up: 0 left, resets on 2 May": "",
	} {
		_, got, _ := strings.Cut(newKeyAdvice(accounts, detail), "apiproxy accounts ")
		if got != want {
			t.Errorf("%s: %q", detail, got)
		}
	}
}

func TestAdviceNamesTheEgressSetting(t *testing.T) {
	const detail = "cannot connect; check proxy.egress_proxy"
	response := &http.Response{Header: http.Header{"X-Proxy-Request-Id": {"1"}, "X-Proxy-Generated": {"response"}, "Content-Type": {"application/problem+json"}}}
	v := judge(&config.Provider{}, nil, probe{}, response, []byte(`{"error_type":"timeout","detail":"`+detail+`"}`))
	if v.Problem != "host" || v.Advice != detail {
		t.Errorf("%+v", v)
	}
}

func TestAdviceNamesTheHostsEntry(t *testing.T) {
	const detail = "remove the node's hosts entry"
	response := &http.Response{Header: http.Header{"X-Proxy-Request-Id": {"1"}, "X-Proxy-Generated": {"response"}, "Content-Type": {"application/problem+json"}}}
	for _, errorType := range []string{"ssl_error", "connection_refused", "loop"} {
		v := judge(&config.Provider{}, nil, probe{}, response, []byte(`{"error_type":"`+errorType+`","detail":"`+detail+`"}`))
		if v.Problem != "host" || v.Advice != detail {
			t.Errorf("%s: %+v", errorType, v)
		}
	}
}

// make apply must not fail for a valid key that may not call the test's route.
func TestRejectionHasItsCaveat(t *testing.T) {
	for _, c := range []struct {
		vendor    string
		status    int
		body      string
		hasCaveat bool
	}{
		{"openai", 401, `{"error":{"message":"Missing scopes: api.model.read"}}`, true},
		{"google-maps", 200, `{"error_message":"This API key is not authorized to use this service","status":"REQUEST_DENIED"}`, true},
		{"cloudflare", 401, `{"success":false}`, true},
		{"openai", 401, `{"error":{"code":"invalid_api_key"}}`, false},
		{"google-maps", 200, `{"error_message":"The provided API key is invalid.","status":"REQUEST_DENIED"}`, false},
		{"zerion", 401, `{"errors":[]}`, false},
	} {
		r := &http.Response{StatusCode: c.status, Header: http.Header{}}
		r.Header.Set("X-Proxy-Request-ID", "1")
		if v := judge(&config.Provider{}, nil, probes[c.vendor], r, []byte(c.body)); v.Problem != "key" || (v.Caveat != "") != c.hasCaveat {
			t.Errorf("%s: %+v", c.vendor, v)
		}
	}
}

func TestMissingKeyHasItsField(t *testing.T) {
	response := &http.Response{Header: http.Header{"X-Proxy-Request-Id": {"1"}, "X-Proxy-Generated": {"response"}, "Content-Type": {"application/problem+json"}}}
	for body, want := range map[string]bool{
		`{"error_type":"credential_missing","detail":"disabled by an operator"}`:           true,
		`{"error_type":"credential_missing","detail":"the provider has rejected its key"}`: false,
		`{"error_type":"timeout"}`: false,
	} {
		if v := judge(&config.Provider{}, nil, probe{}, response, []byte(body)); v.KeyMissing != want {
			t.Errorf("%s: %+v", body, v)
		}
	}
}

func TestProvidersTextIsNeverAdvice(t *testing.T) {
	const document = `{"error_type":"rate_limit","detail":"the window month of account a/b;touch${IFS}x is closed"}`
	for name, c := range map[string]struct {
		generated, advice string
		hints             []string
	}{
		"the provider imitates a refusal": {generated: "none", advice: "the provider's quota is exhausted"},
		"the provider sends a hint":       {generated: "none", hints: []string{"touch x"}, advice: "the provider's quota is exhausted"},
		"both send a hint":                {generated: "hint", hints: []string{"touch x", "buy more"}, advice: "buy more"},
		"the node refuses":                {generated: "response", advice: "quota in the proxy"},
	} {
		r := &http.Response{StatusCode: http.StatusTooManyRequests, Header: http.Header{
			"X-Proxy-Request-Id": {"1"}, "Content-Type": {"application/problem+json"}, "X-Proxy-Generated": {c.generated}, "X-Proxy-Hint": c.hints,
		}}
		v := judge(&config.Provider{}, nil, probe{}, r, []byte(document))
		if !strings.Contains(v.Advice, c.advice) || strings.Contains(v.Advice, "touch") || !strings.Contains(v.Said, "touch") {
			t.Errorf("%s: %+v", name, v)
		}
	}
}
