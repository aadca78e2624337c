package wire

import "testing"

func TestServingThatMattersMoreWins(t *testing.T) {
	rising := []Serving{
		{},
		{Upstream: "api", Place: 1},
		{Upstream: "api", Place: 1, Since: 9},
		{Upstream: "api/spare", Place: 2, Since: 5},
		{Upstream: "api/spare", Place: 2, Since: 1, Replaces: "api"},
	}
	for i, more := range rising {
		for _, less := range rising[:i] {
			if more.Or(less) != more || less.Or(more) != more {
				t.Errorf("%+v hides %+v", less, more)
			}
		}
	}
}
