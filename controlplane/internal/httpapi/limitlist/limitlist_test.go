package limitlist

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"apiproxy.internal/controlplane/internal/document"
	"apiproxy.internal/shared/config"
)

const (
	developer = "providers: {z: {preset: zerion-developer}}\n"
	twins     = "providers: {z: {preset: zerion-developer, accounts: {a: {keys: [{value_env: A}]}, b: {keys: [{value_env: B}]}}}}\n"
	mixed     = "providers: {z: {preset: zerion-developer, accounts: {a: {keys: [{value_env: A}]}, b: {plan: zerion-demo, keys: [{value_env: B}]}}}}\n"
)

func parse(t *testing.T, text string) *config.Document {
	t.Helper()
	doc, _, err := config.Parse([]byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return doc
}

func to(units config.Units) *WindowLimit { return &WindowLimit{Limit: units * config.Unit} }

func TestTightestRateAndItsCommand(t *testing.T) {
	for _, row := range []struct{ providers, limit, tightest, commands string }{
		{developer, "rate: 50", "z/second", "z/second 50"},
		{developer, "rate: 3", "z", ""},
		{developer, "rate: 1, enforce: false", "z/second", ""},
		{twins, "rate: 6", "z", ""},
		{twins, "rate: 7", "z/a/second z/b/second", "z/a/second 7,z/b/second 7"},
		{"providers: {z: {preset: zerion-demo}}\n", "rate: 50", "z/second", "z/second 50"},
		{"providers: {z: {preset: coingecko-demo}}\n", "rate: 5", "z/minute", "z/minute 300"},
		{"providers: {z: {preset: helius-free}}\n", "rate: 20", "z/second", "z/second 20"},
		{"providers: {z: {preset: zerion}}\n", "rate: 50", "", ""},
		{"providers: {z: {preset: zerion, plan: p}}\nplans: {p: {windows: {cu: {limit: 1000, per: 10s}}, costs: [{path: '*', cost: 20}]}}\n", "rate: 6", "z/cu", "z/cu 1200"},
	} {
		doc := parse(t, row.providers+"rate_limit: {per_provider: {z: {"+row.limit+"}}}")
		var commands []string
		for _, w := range RateWarnings(doc, "z") {
			_, command, _ := strings.Cut(w.Remedy, "apiproxy limits set ")
			commands = append(commands, command)
		}
		if got := strings.Join(Of(doc).Tightest, " "); got != row.tightest || strings.Join(commands, ",") != row.commands {
			t.Errorf("%s%s: the tightest is %q, and the commands are %q", row.providers, row.limit, got, commands)
		}
	}
}

func TestChange(t *testing.T) {
	const own = "providers: {z: {preset: zerion, plan: p}}\nplans: {p: {windows: {day: {limit: 9, per: day}}, signals: [{status: 402, means: spent}]}}\n"
	const extending = "providers: {z: {preset: zerion, plan: p}}\nplans: {p: {extends: zerion-developer}}\n"
	const networks = "accounts: {main: {plan: zerion-developer, keys: [{value_env: A}]}}\n" +
		"providers: {z: {preset: zerion, accounts: {a: {use: main}}}, y: {preset: zerion, accounts: {a: {use: main}}}}\n"
	for _, row := range []struct {
		text   string
		change Change
		want   string // is part of the differences and warnings, or of the error
		warns  int
	}{
		{developer, Change{Window: "second", To: to(50)}, "second.limit 50", 0},
		{developer, Change{Window: "second", To: to(1)}, "second.limit 1", 0},
		{developer, Change{Window: "month", To: to(1e6)}, "apiproxy limits delete z/day", 1},
		{developer, Change{Window: "minute", To: to(100)}, `"per":"1m","shape":"rolling"`, 0},
		{developer, Change{Window: "day"}, "counters", 0},
		{developer, Change{Window: "mnth", To: to(5)}, "only month, day, second", 0},
		{developer, Change{Window: "week"}, "no such window, only month, day, second []", 0},
		{developer + "rate_limit: {per_provider: {z: {rate: 9}}}", Change{Window: "second", To: to(50)}, "apiproxy limits set z 50", 1},
		{"providers: {z: {preset: zerion, plan: p}}\nplans: {p: {windows: {w: {limit: 1, per: 1s, shape: bucket}}}}", Change{Window: "w", To: to(5)}, `shape "rolling"`, 0},
		{"providers: {z: {preset: zerion-demo}}", Change{Window: "second", To: to(50)}, `second.per "1s"; plans.zerion-demo.windows.second.shape "rolling"`, 0},
		{"providers: {z: {preset: zerion-demo}}", Change{Window: "month", To: to(1e6)}, "apiproxy limits delete z/day", 2},
		{developer, Change{Window: "hour", To: to(50)}, "apiproxy accounts used z/default hour UNITS", 1},
		{"providers: {z: {preset: zerion}}", Change{Window: "month", To: to(5)}, "zerion-demo or zerion-developer", 0},
		{extending, Change{Window: "day"}, "plans.p.counters", 0},
		{own, Change{Window: "month", To: to(100)}, `"window":"day"`, 1},
		{own, Change{Window: "day"}, "day is the plan's last window (raise its limit", 0},
		{networks, Change{Window: "second", To: to(50)}, "second.limit 50", 0},
		{twins, Change{Window: "second", To: to(50)}, "is also that of z/b", 0},
		{twins, Change{Account: "b", Window: "day"}, "is also that of z/a", 0},
		{twins, Change{Window: "second", To: to(50), ForAll: true}, "second.limit 50", 0},
		{mixed, Change{Window: "day", To: to(50)}, "a, b", 0},
		{mixed, Change{Account: "b", Window: "day", To: to(50)}, "plans.zerion-demo.windows.day.limit 50", 0},
	} {
		before := parse(t, row.text)
		text := string(before.JSON())
		row.change.Provider = "z"
		doc, warnings, err := row.change.Apply(before)
		got := fmt.Sprint(err, warnings)
		if err == nil {
			for _, d := range document.Changes(before, doc) {
				got += fmt.Sprintf("; %s %s", d.Path, d.New)
				if !strings.HasPrefix(d.Path, "plans.") {
					t.Errorf("%+v changes %s", row.change, d.Path)
				}
			}
		}
		if !strings.Contains(got, row.want) || len(warnings) != row.warns || string(before.JSON()) != text {
			t.Errorf("%s%+v:\n got %s\nwant %s", row.text, row.change, got, row.want)
		}
	}
}

func TestEveryBuiltInWindowCanBeRemoved(t *testing.T) {
	for _, preset := range config.Catalog() {
		doc, _, err := config.Parse([]byte("providers: {z: {preset: " + preset + "}}"))
		if err != nil {
			continue // The preset needs an upstream.
		}
		windows := Of(doc).Windows
		for _, w := range windows {
			after, warnings, err := Change{Provider: "z", Window: w.Window}.Apply(doc)
			if len(windows) == 1 && errors.As(err, &config.Problems{}) {
				continue
			}
			if err != nil || len(warnings) > 0 || len(after.Plans[w.Plan].Signals) != len(doc.Plans[w.Plan].Signals) {
				t.Fatalf("%s without %s: %v %v", preset, w.Window, err, warnings)
			}
			file := parse(t, fmt.Sprintf("providers: {z: {preset: %s}}\nplans: {%s: {extends: %[2]s, windows: {%s: null}}}", preset, w.Plan, w.Window))
			if changes := document.Changes(after, file); len(changes) > 0 {
				t.Errorf("%s without %s: the file differs from the command in %s", preset, w.Window, changes[0].Path)
			}
		}
	}
}

func TestChangesSurviveAnEditOfTheFile(t *testing.T) {
	doc := parse(t, developer)
	for _, c := range []Change{{Provider: "z", Window: "second", To: to(50)}, {Provider: "z", Window: "day"}} {
		var err error
		if doc, _, err = c.Apply(doc); err != nil {
			t.Fatal(err)
		}
	}
	merged, err := config.FileEdit{Before: config.File(developer), After: config.File(developer + "proxy: {cache_ttl: 7s}")}.Apply(doc)
	if err != nil {
		t.Fatal(err)
	}
	if got := Of(merged.Document).Windows; !slices.Equal(got, Of(doc).Windows) || len(merged.Document.OutdatedPlans()) > 0 {
		t.Errorf("the windows are %+v", got)
	}
}

func TestRenamedWindowKeepsItsReferences(t *testing.T) {
	_, _, err := document.Merge(parse(t, developer), []byte("plans: {zerion-developer: {windows: {day: null, daily: {limit: 5, per: day}}}}"))
	if err == nil || !strings.Contains(err.Error(), "counters[1].window") {
		t.Errorf("got %v", err)
	}
}
