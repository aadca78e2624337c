package deploy_test

import (
	"encoding/json"
	"regexp"
	"strings"
	"testing"
)

// Without thresholds, Grafana shows any value in green, and from 80 in red.
func TestDashboardColours(t *testing.T) {
	type step struct {
		Color string
		Value float64
	}
	var dashboard struct {
		Panels []struct {
			Title, Type string
			Options     struct{ ColorMode string }
			FieldConfig struct {
				Defaults struct{ Thresholds struct{ Steps []step } }
			}
		}
	}
	if err := json.Unmarshal([]byte(readText(t, "../monitoring/grafana/dashboards/api-proxy.json")), &dashboard); err != nil {
		t.Fatal(err)
	}
	colours := map[string]map[float64]string{
		"Success":             {0: "red", 0.9: "red", 0.97: "orange", 1: "green"},
		"Breakers not closed": {0: "green", 1: "red", 3: "red"},
	}
	for _, p := range dashboard.Panels {
		isColoured := p.Type != "row" && p.Type != "timeseries" && p.Options.ColorMode != "none"
		if isColoured != (colours[p.Title] != nil) {
			t.Errorf("%s needs either thresholds and a row in this test, or colorMode none", p.Title)
		}
		for value, want := range colours[p.Title] {
			got := ""
			for _, s := range p.FieldConfig.Defaults.Thresholds.Steps {
				if value >= s.Value {
					got = s.Color
				}
			}
			if got != want {
				t.Errorf("%s shows %v in %q, want %s", p.Title, value, got, want)
			}
		}
	}
}

func TestGrafanaKeepsItsDataSource(t *testing.T) {
	for _, setting := range []string{`GF_PLUGINS_PREINSTALL_DISABLED: "true"`, `GF_PLUGINS_PREINSTALL_AUTO_UPDATE: "false"`} {
		if !strings.Contains(readText(t, "../docker-compose.yml"), setting) {
			t.Errorf("Grafana lacks %s", setting)
		}
	}
}

// sudo drops CI, without which a test that lacks a program would skip.
func TestWeeklyJobsRunAsRoot(t *testing.T) {
	if !regexp.MustCompile(`sudo env "PATH=\$PATH" "HOME=\$HOME" CI=true make .*matrix.target`).MatchString(readText(t, "../.github/workflows/long.yml")) {
		t.Error("long.yml does not run its targets as root with CI set")
	}
}
