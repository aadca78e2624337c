package commands

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestUsageCommand(t *testing.T) {
	controller := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.RawQuery == "by=caller&format=csv&from=2025-11-01&to=2025-11-30" {
			_, _ = w.Write([]byte("'-a1,2,3,0,1,'=CU,USD,1.35,0.00025,\n"))
			return
		}
		if r.URL.RawQuery != "by=caller&from=2025-11-01&to=2025-11-30" {
			t.Errorf("the query is %s", r.URL.RawQuery)
		}
		_, _ = io.WriteString(w, `{"rows":[{"key":"-a1","requests":2,"charged":3,"refused":0,"saved":1,"unit":"=CU","money":{"currency":"USD","spent":1.35,"saved":0.00025}}]}`)
	}))
	defer controller.Close()
	s := newShell(t)
	for flags, want := range map[string]string{
		"--month 2025-11":       "-a1 2 3 0 1 =CU 1.35 USD <0.01 USD -",
		"--month=2025-11 --csv": "'-a1,2,3,0,1,'=CU,USD,1.35,0.00025,",
	} {
		code, out, says := s.run("usage " + flags + " --by caller --server " + controller.URL)
		if code != Done || !strings.HasSuffix(strings.Join(strings.Fields(out), " "), want) {
			t.Errorf("%s: %d %s%s", flags, code, out, says)
		}
	}
}
