package main

import (
	"fmt"
	"math"

	"apiproxy.internal/loadtest/internal/accuracy"
)

// conclusion sums up the runs in one sentence. A busy machine can explain unused capacity, but never an excess.
func conclusion(rows []accuracy.Row, cores int) string {
	var runs, exceeded, missed, missedWhileBusy, admitted, allowed int
	for _, r := range rows {
		if r.Mode != accuracy.ModeLeases { // A static split is a comparison.
			continue
		}
		runs++
		if r.Over > 0 {
			exceeded++
		}
		if r.Missed != "" {
			missed++
			if r.LoadMean > float64(cores) {
				missedWhileBusy++
			}
		}
		if r.Demand > 1 { // A lower demand cannot use the limit.
			admitted += min(r.Admitted, r.Ideal)
			allowed += r.Ideal
		}
	}
	use := ""
	if allowed > 0 {
		use = fmt.Sprintf(", and %g %% of the limit was used under overload", math.Floor(1000*float64(admitted)/float64(allowed))/10)
	}
	switch {
	case runs == 0:
		return "No limit was tested; check --parts, --loads and --faults."
	case exceeded > 0:
		return fmt.Sprintf("A limit was exceeded in %d of %d runs%s; a busy machine does not explain an excess.", exceeded, runs, use)
	case missed > missedWhileBusy:
		return fmt.Sprintf("No limit was exceeded%s; %d of %d runs missed a target although the machine was not busy (see the table).", use, missed-missedWhileBusy, runs)
	case missed > 0:
		return fmt.Sprintf("No limit was exceeded%s; the machine was too busy to judge the other targets in %d of %d runs.", use, missed, runs)
	}
	return fmt.Sprintf("No limit was exceeded%s; the machine kept up, and all targets were met.", use)
}
