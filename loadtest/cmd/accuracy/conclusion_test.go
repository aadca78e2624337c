package main

import (
	"testing"

	"apiproxy.internal/loadtest/internal/accuracy"
)

func TestConclusion(t *testing.T) {
	const used = ", and 99.9 % of the limit was used under overload; "
	const kept = "No limit was exceeded" + used
	others := []accuracy.Row{{Mode: accuracy.ModeStatic, Over: 9}, {Mode: accuracy.ModeLeases, Demand: 0.5, Ideal: 500}}
	for _, row := range []struct {
		over, load   float64
		missed, want string
	}{
		{0, 9, "", kept + "the machine kept up, and all targets were met."},
		{0, 9, "late", kept + "the machine was too busy to judge the other targets in 1 of 2 runs."},
		{0, 1, "late", kept + "1 of 2 runs missed a target although the machine was not busy (see the table)."},
		{1, 9, "over", "A limit was exceeded in 1 of 2 runs" + used + "a busy machine does not explain an excess."},
	} {
		run := accuracy.Row{Mode: accuracy.ModeLeases, Demand: 2, Admitted: 9999, Ideal: 10000, Over: row.over, LoadMean: row.load, Missed: row.missed}
		if got := conclusion(append(others, run), 2); got != row.want {
			t.Errorf("got %q, want %q", got, row.want)
		}
	}
	for count, want := range map[int]string{
		1: "No limit was tested; check --parts, --loads and --faults.",
		2: "No limit was exceeded; the machine kept up, and all targets were met.",
	} {
		if got := conclusion(others[:count], 2); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
