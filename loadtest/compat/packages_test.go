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

var modules = []string{"shared", "dataplane", "controlplane", "loadtest"}

// listCommand compiles the modules, and prints the file with the export data of each package.
func listCommand() []string {
	command := []string{"go", "list", "-export", "-deps", "-f", "{{.ImportPath}} {{.Name}} {{.Export}}"}
	for _, module := range modules {
		command = append(command, "./"+module+"/...")
	}
	return command
}

// publicPackages loads the packages that other programs can import, from the output of listCommand.
func publicPackages(t *testing.T, listing string) []*types.Package {
	files := map[string]string{}
	var public []string
	for line := range strings.Lines(listing) {
		path, rest, _ := strings.Cut(strings.TrimSuffix(line, "\n"), " ")
		name, file, _ := strings.Cut(rest, " ")
		files[path] = file
		isLibrary := name != "main" && file != ""
		if isLibrary && strings.HasPrefix(path, modulePrefix) && !isInternal(path) {
			public = append(public, path)
		}
	}
	compiled := importer.ForCompiler(gotoken.NewFileSet(), "gc", func(path string) (io.ReadCloser, error) { return os.Open(files[path]) })
	var packages []*types.Package
	for _, path := range public {
		pkg, err := compiled.Import(path)
		rig.Must(t, err)
		packages = append(packages, pkg)
	}
	return packages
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
