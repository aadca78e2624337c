package cluster

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"apiproxy.internal/loadtest/internal/clustertest"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/config"
)

func TestRecordFollowsEveryChange(t *testing.T) {
	t.Parallel()
	mock := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(mock.Close)
	withPreset := func(preset string) string {
		return fmt.Sprintf("rate_limit: {}\nproviders: {a: {preset: %q, upstream: %q}}", preset, mock.URL)
	}
	file := func(text string) string {
		path := filepath.Join(t.TempDir(), "config.yaml")
		err := os.WriteFile(path, []byte(text), 0o600)
		rig.Must(t, err)
		return path
	}
	b := start(t, 1, withPreset("alchemy-free"), ownMocks)
	exported := strings.Replace(b.mustRun("config get"), "/a/", "/moved/", 1)
	for i, step := range []struct{ command, want string }{
		{"config apply -f " + file(exported), "alchemy-free[a]"},
		{"providers add b --like a jsonrpc.chain=none upstream=" + mock.URL + "/b", "alchemy-free[a b]"},
		{"providers add z preset=zerion upstream=" + mock.URL, "alchemy-free[a b]zerion[z]"},
		{"config set providers.z.preset=zerion-developer providers.z.upstream=" + mock.URL, "alchemy-free[a b]zerion-developer[z]"},
		{"providers remove b", "alchemy-free[a]zerion-developer[z]"},
		{"config apply -f " + file(withPreset("${PLAN:-alchemy-payg}")), "alchemy-payg[a]"},
		{"config restore 3", "alchemy-free[a b]"},
	} {
		out, err := b.apiproxy(step.command)
		if err != nil {
			t.Fatalf("%s: %v\n%s", step.command, err, out)
		}
		var revision struct{ Presets []config.PresetRecord }
		clustertest.Decode(t, b.API("GET", fmt.Sprint("/api/v1/config/revisions/", i+2), "").Body, &revision)
		var got strings.Builder
		for _, r := range revision.Presets {
			fmt.Fprint(&got, r.Preset, r.Providers)
		}
		if got.String() != step.want {
			t.Errorf("%s: %s, want %s", step.command, &got, step.want)
		}
	}
	if out := b.mustRun("config adopt"); !strings.Contains(out, "Nothing changes") {
		t.Error(out)
	}
}
