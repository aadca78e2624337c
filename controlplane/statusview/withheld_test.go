package statusview

import (
	"testing"

	"apiproxy.internal/shared/status"
)

func TestWithheldShareNamesItsCommand(t *testing.T) {
	doc := calm().Status
	doc.Withheld = []status.Withheld{{Node: "node-2", Limit: "global", Rate: 250, Ratio: 0.25, EndsInSeconds: 45}}
	want := "node-2 holds global (25.0\u00a0%, free in 45\u00a0s)"
	got := problemNotes(english, &doc)
	if len(got) != 1 || got[0].Level != warn || got[0].Who != want || got[0].Command != "apiproxy nodes forget node-2" {
		t.Errorf("%q, want %q", got, want)
	}
}
