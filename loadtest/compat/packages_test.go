package compat

import (
	"fmt"
	"go/importer"
	gotoken "go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"

	"apiproxy.internal/loadtest/internal/rig"
)

// loadPackage compiles the package in a folder, and reads its export data.
func loadPackage(t *testing.T, folder string) *types.Package {
	// Without cgo, a run under the race detector also finds the packages in the build cache.
	listing, err := run("../..", "env", "CGO_ENABLED=0", "go", "list", "-export", "-deps", "-f", "{{.ImportPath}} {{.Export}}", "./"+folder)
	rig.Must(t, err)
	files := map[string]string{}
	for line := range strings.Lines(listing) {
		path, file, _ := strings.Cut(strings.TrimSuffix(line, "\n"), " ")
		files[path] = file
	}
	compiled := importer.ForCompiler(gotoken.NewFileSet(), "gc", func(path string) (io.ReadCloser, error) { return os.Open(files[path]) })
	pkg, err := compiled.Import("apiproxy.internal/" + folder)
	rig.Must(t, err)
	return pkg
}

func run(dir, program string, args ...string) (string, error) {
	cmd := exec.Command(program, args...)
	cmd.Dir = dir
	out, err := cmd.CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s", cmd, err, out)
	}
	return string(out), err
}
