package deploy_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// The project does not fetch k6, so nothing runs its scripts.
func TestK6ScriptsParse(t *testing.T) {
	t.Parallel()
	node, err := exec.LookPath("node")
	if err != nil {
		if os.Getenv("CI") != "" {
			t.Fatal("node is not installed, and in CI nothing is skipped")
		}
		t.Skip("SKIP: node is not installed (apt-get install nodejs)")
	}
	check := func(script string) ([]byte, error) {
		cmd := exec.CommandContext(t.Context(), node, "--check", "--input-type=module")
		cmd.Stdin = strings.NewReader(script)
		return cmd.CombinedOutput()
	}
	_, err = check("import http from 'k6/http'; export const broken = ;")
	if err == nil {
		t.Fatal("node accepts a script with a syntax error")
	}
	scripts, _ := filepath.Glob("../loadtest/k6/*.js")
	if len(scripts) == 0 {
		t.Fatal("there are no scripts")
	}
	for _, script := range scripts {
		out, checkErr := check(readText(t, script))
		if checkErr != nil {
			t.Errorf("%s: %v\n%s", script, checkErr, out)
		}
	}
}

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
