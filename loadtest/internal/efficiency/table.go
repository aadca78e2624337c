package efficiency

import "fmt"

// figure is a row of the table.
type figure struct {
	name         string
	result, most float64
	note         string
}

// busyShare is the part of the machine's CPU time from which other processes distort timings.
const busyShare = 0.1

// row prints a figure beside its target.
func (e *Efficiency) row(name string, result, most float64, note string, args ...any) {
	e.print(figure{name, result, most, fmt.Sprintf(note, args...)}, false)
}

// timing is a row whose figure other processes can raise. It is printed when its part ends.
func (e *Efficiency) timing(name string, result, most float64, note string, args ...any) {
	e.timings = append(e.timings, figure{name, result, most, fmt.Sprintf(note, args...)})
}

// judgeTimings ends a part, during which other processes had that share of the machine.
func (e *Efficiency) judgeTimings(part string, foreign float64) {
	busy := foreign > busyShare
	for _, f := range e.timings {
		e.print(f, busy)
	}
	e.timings = nil
	if busy {
		fmt.Fprintf(e.out, "| %s | | | busy | other processes used %.0f %% of the machine |\n", part, 100*foreign)
	}
}

func (e *Efficiency) print(f figure, distorted bool) {
	verdict := "MISSED" // also if it is not a number
	switch {
	case f.result <= f.most:
		verdict = "met"
	case f.result > f.most && distorted:
		verdict = "not judged"
	default:
		e.missed++
	}
	fmt.Fprintf(e.out, "| %s | %.4g | %g | %s | %s |\n", f.name, f.result, f.most, verdict, f.note)
}
