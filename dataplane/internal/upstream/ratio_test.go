package upstream

import (
	"slices"
	"testing"
)

func TestRatioBoundsWhatIsHeld(t *testing.T) {
	const most = 1 << 20
	high := slices.Repeat([]int{1000}, 20)
	for name, row := range map[string]struct {
		seen       []int
		most, want int
	}{
		"nothing seen":        {nil, most, most},
		"one repetitive body": {high[:1], most, most},
		"many":                {high, most, most / 4},
		"then a dense one":    {append(slices.Clone(high), 2), most, most},
		"small ones are held": {high, largeBody, largeBody},
	} {
		var r Ratio
		for _, times := range row.seen {
			r.observe(times)
		}
		for range sampleEvery - 1 {
			if got := r.mostPacked(row.most); got != row.want {
				t.Fatalf("%s: %d, want %d", name, got, row.want)
			}
		}
		if got := r.mostPacked(row.most); got != row.most {
			t.Errorf("%s: no response is sampled again: %d", name, got)
		}
	}
}
