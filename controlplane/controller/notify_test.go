package controller

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"apiproxy.internal/shared/config"
)

func TestCheckWarnsOfAWebhookWithoutURL(t *testing.T) {
	file := filepath.Join(t.TempDir(), "config.yaml")
	if err := os.WriteFile(file, []byte("notify: [{url_env: TEST_WEBHOOK}]"), 0o600); err != nil {
		t.Fatal(err)
	}
	o := options(t, t.TempDir())
	o.Source = FileSource(file)
	for url, want := range map[string]bool{"": true, "http://127.0.0.1:1/hook": false} {
		t.Setenv("TEST_WEBHOOK", url)
		_, warnings, err := Check(o)
		warned := slices.ContainsFunc(warnings, func(w config.Problem) bool { return w.Path == "notify[0]" })
		if err != nil || warned != want {
			t.Errorf("with %q: %v, %v", url, warnings, err)
		}
	}
}
