package commands

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"apiproxy.internal/shared/config"
)

func TestCallersCommands(t *testing.T) {
	s, sent := newShell(t), make(chan string, 2)
	controller := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		if !r.URL.Query().Has("dry_run") {
			sent <- strings.TrimSpace(r.Method + " " + strings.TrimPrefix(r.URL.Path, "/api/v1/callers") + " " + string(body))
		}
		w.Header().Set("Content-Type", "application/json")
		_, _ = io.WriteString(w, `{"revision":2,"state":"disabled","token":{"name":"2","secret":"apxc_NEW"},"callers":[{"name":"a","state":"ok","tokens":[{"name":"1","state":"disabled"}],
			"budgets":[{"provider":"p","unit":"CU","windows":[{"name":"month","limit":5e6,"used":1e6,"enforced":true}]}]}]}`)
	}))
	t.Cleanup(controller.Close)
	for _, c := range [][3]string{
		{"add a", "POST /a", "\napxc_NEW\n"},
		{"add a --priority low --provider p,q --address 10.0.0.0/8 --max-wait 1m --budget p=5M/month --budget p=10/s", `POST /a {"addresses":["10.0.0.0/8"],` +
			`"budgets":{"p":{"month":{"limit":"5M","per":"month"},"s":{"limit":10,"per":"1s"}}},"max_wait":"1m","priority":"low","providers":["p","q"]}`, "a/2"},
		{"add a --budget p=1,000/day,q=5/h --warn 80%", `POST /a {"budgets":{"p":{"day":{"limit":"1,000","per":"day","warn_at":["80%"]}},` +
			`"q":{"h":{"limit":5,"per":"1h","warn_at":["80%"]}}}}`, "a/2"},
		{"rotate a -o json", "POST /a/tokens", `"apxc_NEW"`},
		{"remove a/1", "DELETE /a/tokens/1", "Revision 2"},
		{"disable a", `POST /a/disable {"reason":""}`, "a is disabled"},
		{"list", "GET", "1 (disabled)"},
		{"", "GET", "1M, 20"},
	} {
		code, out, problems := s.run("callers " + c[0] + " --server " + controller.URL)
		if code != Done {
			t.Fatalf("%s: %d %s", c[0], code, problems)
		}
		if got := <-sent; got != c[1] || !strings.Contains(out, c[2]) {
			t.Errorf("%s sends %s and shows %s", c[0], got, out)
		}
	}
	for _, line := range []string{"add a --budget 5M", "add a --budget p=5M/m", "add a --warn 80%", "add a --budget p=1/day,p=2/day", "remove a/", "disable /1", "disable a/" + config.GenerateToken(), "rotate"} {
		if code, _, problems := s.run("callers " + line + " --server " + controller.URL); code != Misused || strings.Contains(problems, config.TokenPrefix) {
			t.Errorf("%s: %d %s", line, code, problems)
		}
	}
}

func TestBudgetsUsedShowsOldAndNew(t *testing.T) {
	controller := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `{"budgets":[{"caller":"b","provider":"p","windows":[{"name":"month","used":1}]},
			{"caller":"a","provider":"p","windows":[{"name":"day","used":2},{"name":"month","used":1234567.5}]}]}`)
	}))
	t.Cleanup(controller.Close)
	if code, out, problems := newShell(t).run("budgets used a/p month 2k --server " + controller.URL); code != Done || !strings.Contains(out, ": 1234567.5 -> 2k.") {
		t.Errorf("%d %s%s", code, out, problems)
	}
}

func TestApplyKeepsCallers(t *testing.T) {
	file := filepath.Join(t.TempDir(), "config.yaml")
	if err := os.WriteFile(file, []byte("proxy: {}"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, row := range []struct {
		change, flags      string
		refused, published bool
	}{
		{`"path":"callers","old":{"a":{}}`, "", true, false},
		{`"path":"callers","old":{"a":{}}`, " --dry-run", false, false},
		{`"path":"callers","old":{"a":{}}`, " --remove-callers", false, true},
		{`"path":"callers.a","old":{}`, "", false, true},
		{`"path":"callers","new":{"a":{}}`, "", false, true},
	} {
		var published atomic.Bool
		controller := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			published.Store(!r.URL.Query().Has("dry_run"))
			_, _ = io.WriteString(w, `{"revision":2,"changes":[{`+row.change+`}]}`)
		}))
		code, _, problems := newShell(t).run("config apply -f " + file + row.flags + " --server " + controller.URL)
		controller.Close()
		if (code != Done) != row.refused || strings.Contains(problems, "--remove-callers") != row.refused || published.Load() != row.published {
			t.Errorf("%+v: %d %s", row, code, problems)
		}
	}
}
