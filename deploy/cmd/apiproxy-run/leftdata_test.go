package main

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"apiproxy.internal/shared/testkit"
)

func TestRenamedFileKeepsItsData(t *testing.T) {
	for name, row := range map[string]struct{ files, data, want, refusal string }{
		"the default file is renamed":  {files: "prod.yaml", data: "apiproxy-data", refusal: "--data-dir apiproxy-data"},
		"a first start":                {files: "prod.yaml", want: "prod-data"},
		"a folder of its own":          {files: "prod.yaml", data: "apiproxy-data prod-data", want: "prod-data"},
		"beside other proxies":         {files: "prod.yaml apiproxy.yaml a.yml b.json", data: "apiproxy-data a-data b-data", want: "prod-data"},
		"its folder has another name":  {files: "prod.yaml", data: "test-data", refusal: "--data-dir test-data"},
		"only its keys have that name": {files: "prod.yaml test.env", data: "test-data", refusal: "--data-dir test-data"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			for file := range strings.FieldsSeq(row.files) {
				write(t, file, "{}")
			}
			for folder := range strings.FieldsSeq(row.data) {
				testkit.Must(t, os.MkdirAll(filepath.Join(folder, "controller", "nats"), 0o750))
			}
			p := &proxy{stdout: io.Discard, stderr: io.Discard}
			_, err := p.readSettings([]string{"--config=prod.yaml"})
			if row.refusal != "" {
				if err == nil || !strings.Contains(err.Error(), row.refusal) {
					t.Errorf("got %v, want %q", err, row.refusal)
				}
			} else if err != nil || p.dataDir != row.want {
				t.Errorf("got %s and %v, want %s", p.dataDir, err, row.want)
			}
		})
	}
}
