package webhook

import (
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/testkit/porttest"
	"apiproxy.internal/shared/wire"
)

func TestErrorsHideTheURL(t *testing.T) {
	handler := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/moved/secret":
			http.Redirect(w, r, "/ok/secret", http.StatusTemporaryRedirect)
		case "/gone/secret":
			http.Error(w, r.URL.Path, http.StatusNotFound)
		}
	})
	plain, private := httptest.NewServer(handler), httptest.NewUnstartedServer(handler)
	defer plain.Close()
	private.Config.ErrorLog = log.New(io.Discard, "", 0)
	private.StartTLS()
	defer private.Close()
	for target, want := range map[string]string{
		plain.URL + "/ok/secret":                 "",
		plain.URL + "/moved/secret":              "status 307",
		plain.URL + "/gone/secret":               "status 404",
		private.URL + "/ok/secret":               "certificate",
		"http://" + porttest.Addr(t) + "/secret": "refused",
		"127.0.0.1/secret":                       "does not contain an http or https URL",
		"":                                       "not set",
	} {
		lookup := func(string) (string, bool) { return target, true }
		err := (&Sender{Lookup: lookup}).Post(t.Context(), config.Webhook{URL: &config.SecretRef{Env: "secret"}}, nil, wire.Notification{}).Err
		if (err == nil) != (want == "") || (err != nil && (!strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret") || strings.Contains(err.Error(), "127."))) {
			t.Errorf("%s: %v, want %q", target, err, want)
		}
	}
}
