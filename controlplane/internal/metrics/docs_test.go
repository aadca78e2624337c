package metrics

import (
	"os"
	"strings"
	"testing"
	"time"
)

// docs/reference/observability.md has every metric of the controller as it is exposed, and
// no other.
func TestMetricsAreDocumented(t *testing.T) {
	text, err := os.ReadFile("../../../docs/reference/observability.md")
	if err != nil {
		t.Fatal(err)
	}
	rows := map[string][]string{}
	_, section, _ := strings.Cut(string(text), "\n## Metrics of a controller\n")
	section, _, _ = strings.Cut(section, "\n## ")
	for line := range strings.Lines(section) {
		if strings.HasPrefix(line, "| `api_proxy_") {
			cells := strings.Split(line, " | ")
			rows[strings.Trim(cells[0], "| `")] = cells
		}
	}
	m := New("v", func() State {
		return State{Certificates: map[string]time.Time{"listen": {}}, Members: []Member{{ID: "n", State: "live"}}, Breakers: map[string]string{"p": "open"}, Limits: map[string]Limit{"p": {}}, Keys: []Key{{}}, Withheld: map[string]float64{"n": 0}, Windows: []Window{{ResetsIn: new(1.0), Forecast: new(1.0)}}}
	})
	m.Transitions.WithLabelValues("p", "open")
	m.Events.WithLabelValues("breaker")
	m.Request("GET", "none", 200, time.Second)
	gathered, err := m.registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range gathered {
		if !strings.HasPrefix(f.GetName(), "api_proxy_") {
			continue
		}
		kind := strings.ToLower(f.GetType().String())
		if cells := rows[f.GetName()]; len(cells) != 4 || cells[1] != kind || strings.Trim(cells[3], " |\n") != f.GetHelp() {
			t.Errorf("docs/reference/observability.md says of %s: %q, want %s, %q", f.GetName(), cells, kind, f.GetHelp())
		}
		delete(rows, f.GetName())
	}
	for name := range rows {
		t.Errorf("docs/reference/observability.md has %s, which is not exposed", name)
	}
}
