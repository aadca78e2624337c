package commands

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/status"
)

// shell runs apiproxy with a home of its own.
type shell struct {
	t   *testing.T
	env map[string]string
}

func newShell(t *testing.T) *shell {
	home := t.TempDir()
	t.Setenv("HOME", home)
	t.Setenv("XDG_CONFIG_HOME", filepath.Join(home, "config"))
	return &shell{t, map[string]string{}}
}

func (s *shell) run(line string) (code int, out, errors string) {
	s.t.Helper()
	var stdout, stderr bytes.Buffer
	code = Run(s.t.Context(), Process{In: strings.NewReader("canary-token\n"), Out: &stdout, Err: &stderr,
		Lookup: func(name string) (string, bool) { v, ok := s.env[name]; return v, ok }}, strings.Fields(line))
	if strings.Contains(stdout.String()+stderr.String(), "canary") {
		s.t.Errorf("%s shows the token:\n%s%s", line, &stdout, &stderr)
	}
	return code, stdout.String(), stderr.String()
}

func TestExitCodes(t *testing.T) {
	s := newShell(t)
	status := 0
	controller := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(status)
		if status == http.StatusFound {
			return // as a login page in front of something else
		}
		_, _ = io.WriteString(w, `{"detail":"no","revision":1,"nodes":2,"applied":1,"pending":[{"id":"a","reason":"slow"}],"changes":[{"path":"x","new":1}]}`)
	}))
	defer controller.Close()
	gone := httptest.NewServer(nil)
	gone.Close()
	for _, row := range []struct {
		status int
		line   string
		want   int
		says   string
	}{
		{200, "limits set zerion 5", Incomplete, ""},
		{200, "config diff 3 --exit-code", Different, ""},
		{400, "limits set zerion 5", Failed, "no"},
		{401, "limits set zerion 5", Denied, "--token-file"},
		{403, "limits set zerion 5", Denied, ""},
		{412, "config restore 1", Changed, ""},
		{302, "limits", Unreachable, "check that this is the controller's API address"},
		{0, "limits --server " + gone.URL, Unreachable, "cannot reach a controller"},
		{0, "limits --server ftp://x", Failed, "use http://HOST:PORT"},
		{0, "version", Done, ""},
		{0, "limit", Misused, "did you mean limits?"},
		{0, "limits set", Misused, "apiproxy limits set NAME RATE"},
		{0, "limits set zerion 5 --wait 5s", Misused, "--wait=5s"},
		{0, "limits set zerion 5 --brust 6", Misused, "did you mean --burst?"},
		{0, "limits --tokenfile x", Misused, "did you mean --token-file?"},
		{0, "limits -o xml", Misused, "table, json or yaml"},
		{0, "config restore newest", Misused, "history"},
		{0, "cache purge", Misused, "--all"},
		{0, "cache purge zerion --all", Misused, "--all"},
		{0, "limits --context nowhere", Misused, "nowhere"},
	} {
		status = max(row.status, 200)
		s.env["APIPROXY_SERVER"] = controller.URL
		if code, _, errors := s.run(row.line); code != row.want || !strings.Contains(errors, row.says) {
			t.Errorf("%s at status %d: exit code %d, want %d\n%s", row.line, row.status, code, row.want, errors)
		}
	}
}

// A stored token is for its owner's eyes and for its own controller.
func TestContexts(t *testing.T) {
	s := newShell(t)
	var got string
	controller := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		got = r.Header.Get("Authorization")
		_, _ = io.WriteString(w, `{}`)
	}))
	defer controller.Close()
	for _, line := range []string{"context add live --token-stdin --server " + controller.URL, "context", "context -o json", "nodes"} {
		if code, _, errors := s.run(line); code != Done {
			t.Fatalf("%s: %d %s", line, code, errors)
		}
	}
	if got != "Bearer canary-token" {
		t.Errorf("the controller gets %q", got)
	}
	if s.run("nodes --server " + controller.URL); got != "" {
		t.Error("the token of a context went to a server that was named beside it")
	}
	if _, _, errors := s.run("nodes --context lvie"); !strings.Contains(errors, "did you mean live?") {
		t.Error(errors)
	}
	folder, err := os.UserConfigDir()
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(folder, "apiproxy", "contexts.json")
	info, err := os.Stat(file)
	if err != nil || info.Mode().Perm() != 0o600 {
		t.Fatalf("%v %v", info, err)
	}
	if err := os.Chmod(file, 0o644); err != nil {
		t.Fatal(err)
	}
	if code, _, errors := s.run("nodes"); code != Failed || !strings.Contains(errors, "chmod 600") {
		t.Errorf("a file that others can read: %d %s", code, errors)
	}
}

// What config get prints is the same configuration.
func TestYAML(t *testing.T) {
	files, err := filepath.Glob("../../../../../shared/config/testdata/valid/*")
	if err != nil || len(files) == 0 {
		t.Fatal(files, err)
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		want, _, err := config.Parse(text)
		if err != nil {
			continue // an expected outcome beside the documents
		}
		written, err := toYAML(want.JSON())
		if err != nil {
			t.Fatal(err)
		}
		if got, _, err := config.Parse(written); err != nil || !got.Equal(want) {
			t.Errorf("%s becomes another document: %v\n%s", file, err, written)
		}
	}
}

func TestStatusShowsWhatThereIs(t *testing.T) {
	resets := time.Date(2027, 1, 1, 0, 0, 0, 0, time.Local)
	doc := status.Document{
		Providers: map[string]status.Provider{"web": {
			State: "closed", Breaker: status.Breaker{State: "closed"}, OpenOn: []string{"node-1"},
			WebSockets: 7, Waiting: 3,
			RequestsPerSecond: 10, AttemptsPerSecond: 5, Outcomes: status.Outcomes{Served: 9.99, Failed: 0.01}, SuccessRatio: 0.9996, LatencyMS: status.Latency{P50: 12.34, P99: 250},
			Accounts: []status.Account{{Name: "spare", State: "ok", Windows: []status.Window{{Name: "day"}}, Breaker: &status.Breaker{State: "open"}}, {Name: "main", State: "no_key", Unit: "CU", Windows: []status.Window{{Name: "month", Limit: 3e7, Used: 12.5e6, ResetsAt: &resets}, {Name: "second", Limit: 500, Used: 37.501}}}},
		}},
		Controllers: []status.Controller{{Address: "192.0.2.1:8090", Leads: true}},
		Limits:      status.Limits{Global: &status.Limit{Rate: 300, Burst: 500}, PerIP: &status.Limit{Rate: 10. / 60, Burst: 2}},
	}
	var out bytes.Buffer
	if err := drawTo(&out, func(t *table) { drawStatus(t, &doc) }); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"closed, open on node-1  10/s      99.9 %  0 %      0 %       0.1 %   12 ms  250 ms", "web/main   no key        month   12.5M, 41.6 %  30M CU  2027-01-01 00:00:00", "second  37.5, 7.5 %", "web/spare  breaker open  day ", "192.0.2.1:8090  leads", "global  300/s  500", "per_ip  10/m   2", "WAITING FOR QUOTA\nweb       7           3\n"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("without %q:\n%s", want, &out)
		}
	}
}

func TestOutputDoesNotSteerTheTerminal(t *testing.T) {
	var out bytes.Buffer
	a := &app{Process: Process{Out: &out}}
	if err := a.show(nil, func(t *table) { t.row("安娜", "\x1b[2J\tx"); t.line("\x07") }); err != nil {
		t.Fatal(err)
	}
	if got := out.String(); got != "安娜  ?[2J?x\n?\n" {
		t.Errorf("%q", got)
	}
}

func TestFit(t *testing.T) {
	if got := fit("abcdef\nzürich\nx\n", 3, 2); got != "abc"+clearLine+"\nzür"+clearLine {
		t.Errorf("%q", got)
	}
}

// The API knows no variables, so apply sends their values.
func TestApplyReplacesVariables(t *testing.T) {
	s := newShell(t)
	var got []byte
	controller := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		got, _ = io.ReadAll(r.Body)
		_, _ = io.WriteString(w, `{"unchanged":true}`)
	}))
	defer controller.Close()
	file := filepath.Join(t.TempDir(), "config.yaml")
	if err := os.WriteFile(file, []byte("proxy: {cache_ttl: '${TTL:-90s}'}"), 0o600); err != nil {
		t.Fatal(err)
	}
	s.env["TTL"] = "70s"
	if code, _, errors := s.run("config apply -f " + file + " --server " + controller.URL); code != Done || !strings.Contains(string(got), `"cache_ttl":"70s"`) {
		t.Errorf("%d %s: sent %s", code, errors, got)
	}
}

func TestDaysOfMonth(t *testing.T) {
	now := time.Date(2028, 2, 10, 23, 0, 0, 0, time.UTC)
	for month, want := range map[string]string{
		thisMonth: "2028-02-01 2028-02-10", "2028-02": "2028-02-01 2028-02-10", "2027-02": "2027-02-01 2027-02-28", "2027-12": "2027-12-01 2027-12-31",
	} {
		if from, to, err := daysOf(month, now); err != nil || from+" "+to != want {
			t.Errorf("%s: %s %s %v, want %s", month, from, to, err, want)
		}
	}
	if _, _, err := daysOf("november", now); err == nil {
		t.Error("november is a month without a year")
	}
}
