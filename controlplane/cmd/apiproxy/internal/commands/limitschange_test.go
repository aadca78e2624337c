package commands

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
)

func TestLimitsUseTheirOwnRoutes(t *testing.T) {
	var last atomic.Pointer[string]
	controller := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		last.Store(new(r.Method + " " + strings.TrimPrefix(r.URL.Path, "/api/v1/") + " " + string(body)))
		if r.Method == http.MethodGet {
			_, _ = io.WriteString(w, `{"providers":{"p":{"upstream":"http://127.0.0.1:1"}}}`)
			return
		}
		_, _ = io.WriteString(w, `{"detail":"no"}`)
	}))
	t.Cleanup(controller.Close)
	for line, want := range map[string]string{
		"set p/per_user 5/h":     `PUT limits/per_provider/p/per_user {"rate":"5/h"}`,
		"set p/max_concurrent 8": `PUT limits/per_provider/p/max_concurrent {"limit":8}`,
		"delete p/per_user":      "DELETE limits/per_provider/p/per_user ",
		"delete p":               "DELETE limits/per_provider/p ",
		"delete per_ip":          "DELETE limits/per_ip ",
	} {
		code, _, messages := newShell(t).run("limits " + line + " --dry-run --server " + controller.URL)
		if code != 0 {
			t.Fatalf("%s: %s", line, messages)
		}
		if got := *last.Load(); !strings.HasPrefix(got, want) {
			t.Errorf("%s sent %.200s, want %s", line, got, want)
		}
	}
}
