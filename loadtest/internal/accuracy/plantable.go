package accuracy

import (
	"fmt"
	"slices"
	"strings"
)

// waitSlack is how much longer than max_wait a response may take. Without this bound, waiting
// longer than the ideal would count as serving more.
const waitSlack = 2 * sec

// promise holds a row against its target. If the ideal itself serves less than the target's part
// of these arrivals, the target is that part of the ideal. Without a leader that is a fixed split.
func (r *planRow) promise(row *Row) {
	ideal, name := row.Ideal, "the ideal"
	if r.scene == killed && r.of != ofIdeal {
		ideal, name = row.Split, "the fixed split"
	}
	base, target := ideal, fmt.Sprintf(">= %g %% of %s", r.least, name)
	if r.of == ofOffered {
		if reachable := percent(ideal, row.Offered); reachable >= r.least {
			base, target = row.Offered, fmt.Sprintf(">= %g %% served", r.least)
		} else {
			target += fmt.Sprintf(", which itself serves only %.1f %%", reachable)
		}
	}
	row.Targets = "over 0, " + target
	if got := percent(row.Admitted, base); got < r.least {
		row.miss("%.1f %%", got)
	}
	most := r.wait + waitSlack
	if r.lastWithin > 0 {
		most = r.lastWithin
		row.Targets += fmt.Sprintf(", within %g s", most.Seconds())
	}
	if row.Slowest > most.Seconds() {
		row.miss("a response after %.2f s", row.Slowest)
	}
	if row.Failed > 0 {
		row.miss("%d without a response", row.Failed)
	}
	if row.Offered == 0 {
		row.miss("no request arrived in that time; measure for longer")
	}
}

// percent is 100 where there is nothing to be had.
func percent(part, all int) float64 {
	if all == 0 {
		return 100
	}
	return 100 * float64(part) / float64(all)
}

func (r *Row) planLine() string {
	s := fmt.Sprintf("N=%-3d %-16s %-12s over %.3g (by arrival %.3g), ", r.Nodes, r.Plan, r.ID, r.Over, r.OverArrival)
	if r.WaitingBytes != 0 {
		s += r.waitingFigures()
	} else {
		s += fmt.Sprintf("served %d of %d, ideal %d%s, slowest %.2f s", r.Admitted, r.Offered, r.Ideal, number(", split %.0f", float64(r.Split)), r.Slowest)
	}
	if r.Note != "" {
		s += "; " + r.Note
	}
	if r.Missed != "" {
		s += "  MISSED: " + r.Missed
	}
	return s
}

func (r *Row) waitingFigures() string {
	return fmt.Sprintf("%.1f KiB resident for each request with its connection, %.3f core (idle %.3f)", r.WaitingBytes/1024, r.WaitingCPU, r.IdleCPU)
}

// writePlans prints the table of the parts "plans" and "pods", if they were measured.
func writePlans(b *strings.Builder, rows []Row) {
	rows = slices.DeleteFunc(slices.Clone(rows), func(r Row) bool { return r.Part != "plans" && r.Part != "pods" })
	if len(rows) == 0 {
		return
	}
	b.WriteString("\nPlans, in requests. The ideal is one central window without margin, given the same arrivals and max_wait. Over-admission is decided by the nodes' stamps.\n\n")
	head := []string{"what", "plan", "nodes", "over", "by arrival", "offered", "served", "ideal", "fixed split", "of the ideal", "slowest", "target", "note", "load average"}
	columns(b, head...)
	columns(b, slices.Repeat([]string{"---"}, len(head))...)
	for _, r := range rows {
		count := func(n int) string { return fmt.Sprintf("%d (%.1f %%)", n, percent(n, r.Offered)) }
		figures, note := []string{count(r.Admitted), count(r.Ideal), "", fmt.Sprintf("%.1f %%", r.Utilisation), fmt.Sprintf("%.2f s", r.Slowest)}, r.Note
		if r.Split > 0 {
			figures[2] = count(r.Split)
		}
		if r.WaitingBytes != 0 {
			figures, note = make([]string, len(figures)), r.waitingFigures()
		}
		kept := "; kept"
		if r.Missed != "" {
			kept = "; **missed**: " + r.Missed
		}
		columns(b, slices.Concat(
			[]string{r.Name, r.Plan, fmt.Sprint(r.Nodes), fmt.Sprintf("**%.3g**", r.Over), fmt.Sprintf("%.3g", r.OverArrival), fmt.Sprint(r.Offered)},
			figures, []string{r.Targets + kept, note, fmt.Sprintf("%.1f", r.LoadMean)})...)
	}
}
