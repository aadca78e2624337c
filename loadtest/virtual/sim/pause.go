package sim

import (
	"fmt"
	"io"

	"apiproxy.internal/loadtest/internal/arrival"
	"apiproxy.internal/shared/quota"
)

// A load that pauses: Config.Demand for a time, which empties the bucket, nothing for
// Config.Pause, then a short peak that finds what was earned meanwhile.
const (
	before = arrival.LeadIn
	peak   = 7.5 // times the rate
	peaked = 400 * ms
)

// Pauses are the lengths of the pauses in the table.
var Pauses = []int64{second / 2, second, 1300 * ms, 2 * second, 5 * second}

// Paused is a run with a pause; load "uniform" lets all requests go to all nodes, "one"
// those of the peak to a node that had none before.
func Paused(nodes int, p quota.Params, load string, pause int64) Config {
	c := Base()
	c.Nodes, c.Params, c.Load, c.Demand, c.Pause = nodes, p, load, 3, pause
	c.Length = before + pause + peaked
	c.From, c.To = Start+before+pause, Start+c.Length
	return c
}

// PausedLimits are the limits of the table.
var PausedLimits = []quota.Params{{Num: 200, Den: 1, Burst: 200}, {Num: 300, Den: 1, Burst: 600}, {Num: 1000, Den: 1, Burst: 2000}}

// Peak is how much of the peak is admitted, in per cent of what one central bucket admits:
// the mean of several runs, and what was broken first.
func Peak(nodes int, p quota.Params, load string, pause int64) (used float64, first string) {
	seeds := 5.0
	if load == "one" && nodes >= 10 { // these runs differ by several per cent
		seeds = 20
	}
	for seed := range uint64(seeds) {
		c := Paused(nodes, p, load, pause)
		c.Seed = seed + 1
		r := Run(c)
		used += r.During / seeds
		if first == "" {
			first = r.First
		}
	}
	return used, first
}

// WritePauses prints the table of peaks after a pause.
func WritePauses(out io.Writer) {
	fmt.Fprint(out, "\n| peak after a pause of | nodes | at | 0.5 s | 1 s | 1.3 s | 2 s | 5 s |\n|---|---|---|---|---|---|---|---|\n")
	for _, p := range PausedLimits {
		for _, nodes := range []int{3, 10} {
			for _, load := range []string{"uniform", "one"} {
				fmt.Fprintf(out, "| %d/s, burst %d | %d | %s |", p.Num, p.Burst, nodes, load)
				for _, pause := range Pauses {
					used, first := Peak(nodes, p, load, pause)
					fmt.Fprintf(out, " %.1f %% %s|", used, first)
				}
				fmt.Fprintln(out)
			}
		}
	}
}
