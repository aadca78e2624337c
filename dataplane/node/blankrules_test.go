package node

import (
	"net/http"
	"os"
	"path/filepath"
	"testing"
)

func TestBlankRuleOpensNothing(t *testing.T) {
	file := filepath.Join(t.TempDir(), "config.yaml")
	head := unlimited + newUpstream(t).provider() + "callers:\n  anonymous:\n    allow:\n      up:\n"
	write := func(rules string) {
		if err := os.WriteFile(file, []byte(head+rules), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("")
	b := start(t, func(o *Options) { o.Source = FileSource(file) })
	for _, step := range []struct {
		rules   string
		refused bool
		status  int
	}{
		{"", false, http.StatusForbidden},
		{"        - {path: /a}", false, http.StatusOK},
		{"        # - {path: /a}", true, http.StatusOK},
	} {
		write(step.rules)
		err := b.Reload()
		listed, _ := b.get("/up/a")
		other, _ := b.get("/up/")
		if (err != nil) != step.refused || listed.StatusCode != step.status || other.StatusCode != http.StatusForbidden {
			t.Errorf("%+v: error %v, statuses %d and %d", step, err, listed.StatusCode, other.StatusCode)
		}
	}
}

// The shipped deployments give the controller's file to the nodes too.
func TestNewNodeWaitsIfItsFileNamesAProviderOfACommand(t *testing.T) {
	file := filepath.Join(t.TempDir(), "config.yaml")
	err := os.WriteFile(file, []byte("providers: {added: {cache_ttl: 5s}}"), 0o600)
	if err != nil {
		t.Fatal(err)
	}
	b := start(t, func(o *Options) {
		o.Source = FileSource(file)
		o.NATSURL = noNATS
	})
	ready, _ := b.get("/ready")
	if ready.StatusCode != http.StatusServiceUnavailable {
		t.Errorf("/ready has status %d", ready.StatusCode)
	}
}
