package rig

import (
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"
	"sync"
)

// The packages of the programs that the rig starts.
const (
	NodePackage       = "apiproxy.internal/dataplane/cmd/dataplane"
	ControllerPackage = "apiproxy.internal/controlplane/cmd/controlplane"
)

// compiled are the programs of this source that this process has built.
var compiled struct {
	sync.Mutex
	dir      string
	packages map[string]bool
}

// Compile builds the programs of packages into the directory bin, from the source around the
// directory source. Like a release they are static and have no symbols, which also links faster.
func Compile(source, bin string, packages ...string) error {
	return runGo(source, append([]string{"build", "-ldflags=-s", "-o", bin + string(filepath.Separator)}, packages...)...)
}

// copyCached is [Compile] for one package of this source. Unlike go build, go run keeps the program
// in the build cache, so that the tests of each package need not link it again.
func copyCached(bin, pkg string) error {
	return runGo(".", "run", "-ldflags=-s", "-exec=cp", pkg, bin)
}

func runGo(source string, args ...string) error {
	command := exec.Command("go", args...)
	command.Dir = source
	command.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := command.CombinedOutput(); err != nil {
		return fmt.Errorf("go %s: %w\n%s", strings.Join(args, " "), err, out)
	}
	return nil
}

// CurrentBin returns a directory with the programs of packages, built from this source. Each is
// built once for this process, when it is first needed.
func CurrentBin(packages ...string) (bin string, err error) {
	compiled.Lock()
	defer compiled.Unlock()
	if compiled.dir == "" {
		compiled.packages = map[string]bool{}
		compiled.dir, err = os.MkdirTemp("", "apiproxy-programs-")
		if err != nil {
			return "", err
		}
	}
	for _, name := range packages {
		if compiled.packages[name] {
			continue
		}
		if err := copyCached(compiled.dir, name); err != nil {
			return "", err
		}
		compiled.packages[name] = true
	}
	return compiled.dir, nil
}

// Clean removes what [CurrentBin] has built; call it at the end of TestMain.
func Clean() {
	compiled.Lock()
	defer compiled.Unlock()
	_ = os.RemoveAll(compiled.dir)
	compiled.dir = ""
}

// program is the file of a package's program in bin, or of this source if bin is empty.
func program(bin, pkg string) (file string, err error) {
	if bin == "" {
		bin, err = CurrentBin(pkg)
	}
	return filepath.Join(bin, path.Base(pkg)), err
}
