package commands

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestApplyEndsWithWhatItRemoved(t *testing.T) {
	controller := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !r.URL.Query().Has("dry_run") {
			_, _ = io.WriteString(w, `{"revision":8}`)
			return
		}
		_, _ = io.WriteString(w, `{"revision":7,"changes":[{"path":"callers","old":{"b":{},"a":{}}},
			{"path":"providers.gone","old":{}},{"path":"providers.kept.plan","old":"p"},{"path":"providers.new","new":{}}]}`)
	}))
	defer controller.Close()
	file := filepath.Join(t.TempDir(), "config.yaml")
	err := os.WriteFile(file, []byte("{}"), 0o600)
	if err != nil {
		t.Fatal(err)
	}
	s := newShell(t)
	s.env["APIPROXY_SERVER"] = controller.URL
	_, out, problems := s.run("config apply --remove-callers -f " + file)
	if !strings.HasSuffix(out, "Removed providers: gone\nRemoved callers: a, b\nTo undo this: apiproxy config restore 7\n") {
		t.Errorf("the output is:\n%s%s", out, problems)
	}
}
