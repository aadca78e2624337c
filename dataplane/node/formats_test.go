package node

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestNewerFilesAreRefusedAndKept(t *testing.T) {
	for name, text := range map[string]string{
		"leases.json":   `{"format":{"version":99},"leases":[]}`,
		"periods.json":  `{"format":{"version":99},"windows":[]}`,
		"closures.json": `[{"format":{"version":99}},1]`,
		"applied.json":  `{"v":99}`,
	} {
		o := DefaultOptions()
		o.DataDir, o.LogDir, o.Listen = t.TempDir(), t.TempDir(), "127.0.0.1:0"
		if name == "applied.json" || name == "leases.json" {
			o.NATSURL = "nats://127.0.0.1:1" // New does not connect
		}
		path := filepath.Join(o.DataDir, name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := New(o); err == nil || !strings.Contains(err.Error(), path) || !strings.Contains(err.Error(), "version 99") {
			t.Errorf("%s: %v", name, err)
		}
		if after, _ := os.ReadFile(path); string(after) != text {
			t.Errorf("%s became %s", name, after)
		}
	}
}
