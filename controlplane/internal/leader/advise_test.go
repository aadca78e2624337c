package leader

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"apiproxy.internal/shared/config"
)

// Who sets a limit that cannot be spread over the nodes is told so, and by which
// numbers.
func TestAdvise(t *testing.T) {
	s := lead(t, Restored{})
	for i := range 10 {
		s.report(fmt.Sprintf("node-%d", i), "x", nil)
	}
	for burst, want := range map[int]string{
		59: "is too small to divide among this many nodes: burst 59 is below 6 × nodes = 6 × 10 = 60",
		60: "",
	} {
		doc, _, err := config.Parse([]byte(strings.Replace(text, "up: {rate: 100, burst: 200}", fmt.Sprintf("up: {rate: 5, burst: %d}", burst), 1)))
		if err != nil {
			t.Fatal(err)
		}
		all := s.Advise(doc)
		switch {
		case want == "":
			if len(all) > 0 {
				t.Errorf("burst %d: %+v", burst, all)
			}
		case len(all) != 1 || all[0].Path != "rate_limit.per_provider.up" || all[0].Message != want || !strings.Contains(all[0].Remedy, "without a controller each node keeps a share in proportion to its traffic"):
			t.Errorf("burst %d: %+v, want %q", burst, all, want)
		}
	}
}

func TestAdviseOfWindowsWithoutStandby(t *testing.T) {
	s := lead(t, Restored{})
	for i := range 10 {
		s.report(fmt.Sprintf("node-%d", i), "x", nil)
	}
	for window, want := range map[string]string{
		"{limit: 3, per: 1s, shape: rolling}":                        "without a controller 7 of them refuse all requests",
		"{limit: 5, per: minute}":                                    "without a controller 10 of them refuse all requests",
		"{limit: 3, per: 1s, shape: rolling, on_disconnect: closed}": "",
		"{limit: 10, per: 1s, shape: rolling}":                       "",
		"{limit: 100, per: minute}":                                  "",
	} {
		doc, _, err := config.Parse([]byte("plans: {p: {windows: {w: " + window + "}}}\nproviders: {up: {upstream: 'http://127.0.0.1:1', plan: p}}"))
		if err != nil {
			t.Fatal(err)
		}
		all := slices.DeleteFunc(s.Advise(doc), func(p config.Problem) bool { return p.Path != "providers.up" })
		if (len(all) == 0) != (want == "") || want != "" && !strings.HasSuffix(all[0].Message, want) {
			t.Errorf("%s: %+v, want %q", window, all, want)
		}
	}
}
