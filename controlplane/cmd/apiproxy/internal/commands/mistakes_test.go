package commands

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

// respondWith points the shell at a controller that has one response for all requests.
func (s *shell) respondWith(body string) {
	controller := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, body) }))
	s.t.Cleanup(controller.Close)
	s.env["APIPROXY_SERVER"] = controller.URL
}

func TestCorrectionPrintsTheFigureAsItWasRead(t *testing.T) {
	s := newShell(t)
	s.respondWith(`{"used":99}`) // Requests have been counted since the correction.
	for _, tc := range []struct{ typed, read, thousands string }{
		{"12.500", "12.5", "12500"},
		{"100.000", "100", "100000"},
		{"1.234", "1.234", "1234"},
		{"0.500", "0.5", ""},
		{"12,500", "12500", ""},
		{"12500", "12500", ""},
		{"1e3", "1000", ""},
		{"2.5k", "2.5k", ""},
		{"12.500k", "12500", ""},
		{"1.2345M", "1234500", ""},
		{"0", "0", ""},
	} {
		for _, command := range []string{"accounts used shop month ", "budgets used job/shop month "} {
			code, out, messages := s.run(command + tc.typed)
			if code != Done || !strings.Contains(out, "-> "+tc.read+".\n") || (messages == "") != (tc.thousands == "") || !strings.Contains(messages, tc.thousands) {
				t.Errorf("%s%s: exit code %d: %s%s", command, tc.typed, code, out, messages)
			}
		}
	}
	if _, _, messages := s.run("limits set shop/month 100.000"); !strings.Contains(messages, "write 100000") {
		t.Errorf("limits set: %s", messages)
	}
}

func TestPurgeWarnsOfALiteralStar(t *testing.T) {
	s := newShell(t)
	for _, tc := range []struct {
		flags, removed string
		warns          bool
	}{
		{"--prefix /shop/item/*", "0", true},
		{"--prefix /shop/item/* -o json", "0", true},
		{"--prefix /shop/*/price", "0", true},
		{"--exact /shop/item/*", "0", true},
		{"--prefix /shop/item?fields=*", "1", false},
		{"--prefix /shop/item/", "0", false},
	} {
		s.respondWith(`{"entries":` + tc.removed + `}`)
		if code, _, messages := s.run("cache purge " + tc.flags); code != Done || strings.Contains(messages, "taken literally") != tc.warns {
			t.Errorf("%+v: exit code %d: %s", tc, code, messages)
		}
	}
}

func TestRepeatedFlagCausesOneWarning(t *testing.T) {
	s := newShell(t)
	s.respondWith(`{}`)
	for line, want := range map[string]int{
		"usage --by day --by caller":                    1,
		"usage --by=day --csv --by caller --by cost":    1,
		"-o yaml usage -o json":                         1,
		"cache purge --prefix /a/ --prefix /b/":         1,
		"usage --by day --by day":                       0,
		"usage --caller --by --by day":                  0,
		"callers add job --provider a --provider b":     0,
		"callers add job --budget a=1 --budget b=2":     0,
		"callers add job --address ::1 --address ::2":   0,
		"config adopt --dry-run -- --wait=1s --wait=2s": 0,
	} {
		if _, _, messages := s.run(line); strings.Count(messages, "only the last one counts") != want {
			t.Errorf("%s: %s", line, messages)
		}
	}
}

func TestUsageTakesTodayAndYesterday(t *testing.T) {
	now := time.Date(2027, 1, 1, 0, 30, 0, 0, time.UTC)
	for day, want := range map[string]string{"today": "2027-01-01", "Yesterday": "2026-12-31", "2026-11-05": "2026-11-05", "": ""} {
		if got := dateOf(day, now); got != want {
			t.Errorf("%q is %q", day, got)
		}
	}
	s := newShell(t)
	controller := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		for _, name := range []string{"from", "to"} {
			if _, err := time.Parse(time.DateOnly, r.URL.Query().Get(name)); err != nil {
				t.Error(err)
			}
		}
		_, _ = io.WriteString(w, `{}`)
	}))
	defer controller.Close()
	if code, _, messages := s.run("usage --from yesterday --to today --server " + controller.URL); code != Done {
		t.Error(messages)
	}
}

func TestUnaccountedIsExplainedWhereItIsShown(t *testing.T) {
	s := newShell(t)
	for unaccounted, want := range map[string]int{"0": 0, "3": 1} {
		window := `{"name":"month","limit":100,"unaccounted":` + unaccounted + `}`
		owners := `[{"windows":[` + window + `,` + window + `]}]`
		s.respondWith(`{"accounts":` + owners + `,"budgets":` + owners + `}`)
		for _, command := range []string{"accounts", "budgets"} {
			if _, out, _ := s.run(command); strings.Count(out, unaccountedWords) != want {
				t.Errorf("%s:\n%s", command, out)
			}
		}
	}
}
