package deploy_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func TestBackupFormat(t *testing.T) {
	h := backedUpAndChanged(t)
	dir, file := t.TempDir(), filepath.Join(h.root, theBackup(h)[0])
	h.must(exec.Command("tar", "-C", dir, "-xzf", file).Run())
	format := filepath.Join(dir, "format")
	if text, err := os.ReadFile(format); string(text) != "1\n" {
		t.Fatalf("the format of a backup: %q, %v", text, err)
	}

	h.must(os.WriteFile(format, []byte("2\n"), 0o600))
	h.must(exec.Command("tar", "-C", dir, "-czf", file, ".").Run())
	calls := h.calls()
	if s := h.start("restore.sh", file); s.wait() == nil || !strings.Contains(s.out.String(), "format version 2") || h.calls() != calls {
		t.Errorf("a newer backup, %d calls of docker: %s", h.calls()-calls, s.out.String())
	}

	h.must(os.Remove(format))
	h.must(exec.Command("tar", "-C", dir, "-czf", file, ".").Run())
	h.run("restore.sh", file)
	h.restored()
}
