package commands

import (
	"testing"

	"apiproxy.internal/shared/status"
)

func TestRemainderIsExactBelowTenThousand(t *testing.T) {
	for want, w := range map[string]status.Window{
		"9993":   {Limit: 10_000, Used: 7},
		"2000":   {Limit: 2000},
		"0.29":   {Limit: 1, Used: 0.71},
		"0":      {Limit: 40, Used: 41},
		"3":      {Limit: 40, Used: 27, Unaccounted: 10},
		"29.99M": {Limit: 30e6, Used: 26},
	} {
		if got := remainder(&w); got != want {
			t.Errorf("%+v: %s, want %s", w, got, want)
		}
	}
	if got := units(9993); got != "9993" {
		t.Errorf("9,993 used units read %s", got)
	}
}
