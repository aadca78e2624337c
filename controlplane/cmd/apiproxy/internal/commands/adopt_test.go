package commands

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestAdopt(t *testing.T) {
	const file = "../../../../../shared/config/testdata/plans-8555a26.yaml"
	s := newShell(t)
	if code, out, _ := s.run("check " + file); code != Done || !strings.Contains(out, "apiproxy config adopt alchemy-free") {
		t.Errorf("check: %d %s", code, out)
	}
	sent := make(chan string, 2) // the preview and the change
	controller := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		sent <- r.URL.RequestURI()
		_, _ = io.WriteString(w, `{"revision":2}`)
	}))
	defer controller.Close()
	for _, args := range []string{"preset=zerion", "z zerion", "z preset=PRESET"} {
		if code, _, says := s.run("config adopt " + args + " --server " + controller.URL); code == Done || len(sent) != 0 {
			t.Fatalf("%s: %d %s", args, code, says)
		}
	}
	if code, _, says := s.run("config adopt z preset=zerion --server " + controller.URL); code != Done || len(sent) != 2 {
		t.Fatalf("%d %s", code, says)
	}
	if got := <-sent; got != "/api/v1/config/adopt?dry_run=true&name=z&preset=zerion" {
		t.Error(got)
	}
}
