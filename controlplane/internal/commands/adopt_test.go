package commands

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"apiproxy.internal/shared/config"
)

func TestAdopt(t *testing.T) {
	const file = "../../../shared/config/testdata/plans-8555a26.yaml"
	s := newShell(t)
	if code, out, _ := s.run("check " + file); code != Done || !strings.Contains(out, "apiproxy config adopt alchemy-free") {
		t.Errorf("check: %d %s", code, out)
	}
	text, _ := os.ReadFile(file)
	old, _, _ := config.Parse(text)
	sent := make(chan []byte, 2) // the preview and the change
	controller := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet {
			_, _ = w.Write(old.JSON())
			return
		}
		body, _ := io.ReadAll(r.Body)
		sent <- body
		_, _ = io.WriteString(w, `{"revision":2}`)
	}))
	defer controller.Close()
	if code, _, says := s.run("config adopt nothing --server " + controller.URL); code != Failed || len(sent) != 0 {
		t.Fatalf("an unknown plan: %d %s", code, says)
	}
	if code, _, says := s.run("config adopt --server " + controller.URL); code != Done || len(sent) != 2 {
		t.Fatalf("%d %s", code, says)
	}
	if doc, _, err := config.Parse(<-sent); err != nil || len(doc.Plans) != 5 || doc.OutdatedPlans() != nil {
		t.Errorf("%+v %v", doc, err)
	}
}
