package deploy_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestLoadUsesTheK6ThatIsNamed(t *testing.T) {
	for name, works := range map[string]bool{"bin/k6": true, "bin": false, "bin/missing": false} {
		t.Setenv("K6", name)
		h := newHost(t)
		h.script("loadtest/k6/run.sh")
		h.must(os.Remove(filepath.Join(filepath.Dir(h.dir), "bin", "k6"))) // It is not on the PATH.
		s := h.start("../loadtest/k6/run.sh", "smoke")
		err := s.wait()
		if works && (err != nil || !h.exists("k6")) {
			t.Errorf("K6=%s did not run: %v\n%s", name, err, s.out.String())
		}
		if !works && (err == nil || !strings.Contains(s.out.String(), "install k6") || h.exists("allinone")) {
			t.Errorf("K6=%s: %v\n%s", name, err, s.out.String())
		}
	}
}
