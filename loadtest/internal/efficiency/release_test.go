package efficiency

import (
	"strings"
	"testing"
	"time"
)

func TestComparisonWithoutHistorySaysWhyItIsSkipped(t *testing.T) {
	t.Setenv("GIT_DIR", t.TempDir())
	e := Efficiency{Parts: []string{"sockets", "events"}, BlockTime: time.Second, Length: time.Second}
	var out strings.Builder
	if err := e.Run(t.Context(), &out); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"| skipped | git cannot read commit " + lastRelease, "run this in a git clone"} {
		if strings.Count(out.String(), want) != len(e.Parts) {
			t.Errorf("want %q for each part in:\n%s", want, &out)
		}
	}
}
