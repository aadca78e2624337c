package efficiency

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"apiproxy.internal/loadtest/internal/rig"
)

// maxGrowth bounds the ratio of a cost to that of the last release.
const maxGrowth = 1.1

var lastRelease = rig.Releases[len(rig.Releases)-1]

// releaseBin returns the directory with the programs of the last release. Without git history it
// prints that the comparison is skipped, and returns "".
func (e *Efficiency) releaseBin(comparison string) (string, error) {
	bin, err := e.compileReleaseOnce()
	if errors.Is(err, rig.ErrNoHistory) {
		fmt.Fprintf(e.out, "| %s, against %s | | | skipped | %v |\n", comparison, lastRelease, err)
		return "", nil
	}
	return bin, err
}

// compileRelease keeps the programs where make compat does, so that they are linked only once.
func (e *Efficiency) compileRelease() (string, error) {
	source, err := os.MkdirTemp(e.Dir, "efficiency-")
	if err != nil {
		return "", err
	}
	defer func() { _ = os.RemoveAll(source) }()
	if err := rig.Unpack(lastRelease, source); err != nil {
		return "", err
	}
	bin, err := filepath.Abs(filepath.Join(e.Bin, "compat", lastRelease))
	if err != nil {
		return "", err
	}
	return bin, rig.Compile(source, bin, rig.NodePackage, rig.ControllerPackage)
}
