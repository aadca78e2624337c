package commands

import (
	"testing"

	"apiproxy.internal/shared/status"
)

func TestCorrectionNamesUnaccountedUnits(t *testing.T) {
	for _, test := range []struct {
		before   *status.Window
		response string
		want     string
	}{
		{nil, `{"used":5}`, "unknown -> 5."},
		{&status.Window{Used: 1234.5}, `{"used":5}`, "1234.5 -> 5."},
		{&status.Window{Used: 5, Unaccounted: 3}, `{"used":5}`, "5 -> 5. Unaccounted units: 3 -> 0."},
		{&status.Window{Used: 5, Unaccounted: 1092}, `{"used":5,"unaccounted":2}`, "5 -> 5. Unaccounted units: 1092 -> 2."},
	} {
		got := correctionWords("coingecko", "month", "5", test.before, []byte(test.response))
		want := "The window month of coingecko is corrected: " + test.want
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
