package node

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const (
	labelledJob   = "callers: {job: {addresses: [192.0.2.0/24]}}\n"
	restrictedJob = "callers: {job: {addresses: [192.0.2.0/24], deny: {up: [{http_method: POST}]}}}\n"
)

func TestStandaloneNodeRefusesAnEscapableRestriction(t *testing.T) {
	file := filepath.Join(t.TempDir(), "config.yaml")
	head := unlimited + newUpstream(t).provider()
	write := func(rest string) {
		if err := os.WriteFile(file, []byte(head+rest), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write(restrictedJob)
	o := DefaultOptions()
	o.Source, o.DataDir, o.LogDir = FileSource(file), t.TempDir(), t.TempDir()
	if _, err := New(o); err == nil || !strings.Contains(err.Error(), "proxy.unknown_callers") {
		t.Errorf("the start: %v", err)
	}
	if _, warnings, err := Check(o); err != nil || len(warnings) == 0 {
		t.Errorf("the check must only warn: %v, %v", warnings, err)
	}
	start(t, func(o *Options) { o.Source, o.NATSURL = FileSource(file), noNATS }) // The controller may have the setting.

	write(labelledJob)
	b := start(t, func(o *Options) { o.Source = FileSource(file) })
	for _, step := range []struct {
		text    string
		refused bool
		status  int
	}{
		{restrictedJob, true, http.StatusOK},
		{restrictedJob + "proxy: {unknown_callers: allow}", false, http.StatusOK},
		{restrictedJob + "proxy: {unknown_callers: refuse}", false, http.StatusUnauthorized},
		{restrictedJob, true, http.StatusUnauthorized},
		{"", false, http.StatusOK},
	} {
		write(step.text)
		err := b.Reload()
		if got, _ := b.get("/up/"); (err != nil) != step.refused || got.StatusCode != step.status {
			t.Errorf("%+v: error %v, status %d", step, err, got.StatusCode)
		}
	}
}
