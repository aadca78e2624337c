package commands

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"apiproxy.internal/controlplane/client"
)

// showRemovals names the providers and callers that a change has removed from a revision.
func (a *app) showRemovals(changes []client.Difference, revision uint64) {
	var lines []string
	for _, section := range []string{"providers", "callers"} {
		if names := removedFrom(section, changes); len(names) > 0 {
			lines = append(lines, printable("Removed "+section+": "+strings.Join(names, ", ")))
		}
	}
	if len(lines) == 0 {
		return
	}
	out := a.Out
	if a.settings.output != "table" { // Scripts parse the standard output.
		out = a.Err
	}
	fmt.Fprintf(out, "%s\nTo undo this: apiproxy config restore %d\n", strings.Join(lines, "\n"), revision)
}

func removedFrom(section string, changes []client.Difference) (names []string) {
	for _, c := range changes {
		name, isInside := strings.CutPrefix(c.Path, section+".")
		switch {
		case c.New != nil:
		case c.Path == section:
			return slices.Sorted(maps.Keys(asObject(c.Old)))
		case isInside && !strings.Contains(name, "."):
			names = append(names, name)
		}
	}
	return names
}
