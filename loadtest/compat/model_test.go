//go:build compat && linux

package compat

import (
	"fmt"
	"path/filepath"
	"testing"

	"apiproxy.internal/loadtest/e2e"
)

// The model test runs with nodes of each release beside current ones, under current controllers.
func TestModel(t *testing.T) {
	program := filepath.Join(t.TempDir(), "model.test")
	_, err := run(current.source, "go", "test", "-c", "-vet=off", "-ldflags=-s", "-o", program, "./loadtest/e2e/model")
	must(t, err)
	t.Parallel()
	e2e.Together(len(releases), func(i int) { // Parallel subtests would queue behind all shorter ones.
		old := releases[i]
		t.Run(old.name, func(t *testing.T) {
			output, err := run(".", "env", "APIPROXY_SLOW=1", program, "-test.v", "-test.run=^TestModel$",
				"-current-bin", current.bin, "-older-node", old.program("dataplane"), "-older-schema", fmt.Sprint(old.schema))
			must(t, err)
			t.Log(output)
		})
	})
}
