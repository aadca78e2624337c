package statusview

import (
	"testing"

	"apiproxy.internal/shared/status"
)

func TestWithheldShareNamesItsCommand(t *testing.T) {
	doc := calm().Status
	doc.Withheld = []status.Withheld{{Node: "node-2", Limit: "global", Rate: 250, Ratio: 0.25, EndsInSeconds: 45}}
	want := note{warn, "Share withheld for a silent node", "node-2 holds global (25.0\u00a0%, free in 45\u00a0s). If it no longer runs: apiproxy nodes forget node-2"}
	if got := english.notes(&doc, nil); len(got) != 1 || got[0] != want {
		t.Errorf("%q, want %q", got, want)
	}
}
