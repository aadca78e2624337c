package glob

import (
	"path"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

// TestPattern compares with path.Match, for which a star ends at a slash.
func TestPattern(t *testing.T) {
	word := rapid.StringOfN(rapid.SampledFrom([]rune("abZ9~")), 0, 12, -1)
	rapid.Check(t, func(t *rapid.T) {
		pattern := strings.Join(rapid.SliceOfN(rapid.StringOfN(rapid.SampledFrom([]rune("abZ9~")), 0, 3, -1), 1, 5).Draw(t, "parts"), "*")
		text := word.Draw(t, "text")
		want, err := path.Match(pattern, text)
		if err != nil {
			t.Fatal(err)
		}
		g := Compile(pattern)
		if pattern == "" {
			want = true // says nothing
		}
		if got := g.Matches([]byte(text)); got != want {
			t.Fatalf("%q fits %q: %v", text, pattern, got)
		}
		if want && Next([]uint64{g.Pairs()}, 0, Pairs([]byte(text))) != 0 {
			t.Fatalf("%q fits %q, and its pairs do not", text, pattern)
		}
	})
}
