package commands

import (
	"path/filepath"
	"strings"
	"testing"
)

func TestInitAndCheckNameAnEndedPlan(t *testing.T) {
	s := newShell(t)
	for preset, hasEnded := range map[string]bool{"moralis-free": true, "anthropic-tier-1": true, "anthropic": false} {
		file := filepath.Join(t.TempDir(), "apiproxy.yaml")
		for _, line := range []string{"init " + preset + " -f " + file, "check " + file} {
			_, out, errors := s.run(line)
			if strings.Contains(out+errors, "has ended") != hasEnded {
				t.Errorf("%s: %s%s", line, out, errors)
			}
		}
	}
}

func TestListOfPresetsMarksEndedPlans(t *testing.T) {
	s := newShell(t)
	for _, line := range []string{"init", "providers list --catalog"} {
		_, out, _ := s.run(line)
		if strings.Count(out, "(ended)") != 2 || !strings.Contains(out, "moralis-free (ended)") || !strings.Contains(out, "anthropic-tier-1 (ended)") {
			t.Errorf("%s: %s", line, out)
		}
		_, out, _ = s.run(line + " -o json")
		if strings.Count(out, `"plan_ended": true`) != 2 || strings.Contains(out, "(ended)") {
			t.Errorf("%s as JSON: %s", line, out)
		}
	}
}
