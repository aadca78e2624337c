package ledger

import (
	"slices"
	"testing"

	"apiproxy.internal/shared/quota"
)

func TestDivisionByUsage(t *testing.T) {
	for _, row := range []struct {
		name     string
		requests []float64
		size     int64
		want     []int64
	}{
		{"idle", []float64{0, 0, 0}, 10, []int64{1, 1, 1}},
		{"uneven by chance", []float64{36, 24, 20}, 10, []int64{1, 1, 1}},
		{"uneven within an equal part", []float64{0, 20, 0}, 10, []int64{1, 1, 1}},
		{"more nodes than requests", []float64{9, 11, 10, 12}, 3, []int64{1, 1, 1, 0}},
		{"one node at two fifths", []float64{0, 0, 40}, 10, []int64{2, 2, 6}},
		{"one node at the limit", []float64{0, 0, 100}, 10, []int64{1, 0, 9}},
		{"light traffic beside it", []float64{2, 2, 96}, 10, []int64{1, 1, 8}},
		{"two busy nodes", []float64{50, 0, 50}, 10, []int64{4, 1, 5}},
		{"a single request", []float64{0, 0, 100}, 1, []int64{0, 0, 1}},
		{"less than a request", []float64{0, 0, 100}, 0, []int64{1, 0, 0}},
	} {
		parts, total := quota.DivideByUsage(row.requests, 100, row.size)
		for _, part := range parts {
			total -= part
		}
		if !slices.Equal(parts, row.want) || total != 0 {
			t.Errorf("%s: %v and %d left over, want %v", row.name, parts, total, row.want)
		}
	}
}
