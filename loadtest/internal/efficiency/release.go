package efficiency

import (
	"errors"
	"fmt"

	"apiproxy.internal/loadtest/internal/rig"
)

// maxGrowth bounds the ratio of a cost to that of the last release.
const maxGrowth = 1.1

var lastRelease = rig.Releases[len(rig.Releases)-1]

// releaseBin returns the directory with the programs of a release. Without git history it
// prints that the comparison is skipped, and returns "".
func (e *Efficiency) releaseBin(commit, comparison string) (string, error) {
	if bin := e.releaseBins[commit]; bin != "" {
		return bin, nil
	}
	bin, err := rig.CompileRelease(commit, e.Bin, e.Dir)
	if errors.Is(err, rig.ErrNoHistory) {
		fmt.Fprintf(e.out, "| %s, against %s | | | skipped | %v |\n", comparison, commit, err)
		return "", nil
	}
	if err != nil {
		return "", err
	}
	e.releaseBins[commit] = bin
	return bin, nil
}
