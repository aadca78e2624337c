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
