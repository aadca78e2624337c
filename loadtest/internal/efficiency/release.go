package efficiency

import (
	"errors"
	"fmt"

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
