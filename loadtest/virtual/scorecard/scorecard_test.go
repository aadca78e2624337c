//go:build scorecard

package scorecard

import (
	"flag"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
	"text/tabwriter"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/rig"
)

const ms = time.Millisecond

var (
	pattern = flag.String("rows", "", "a regular expression for TABLE/ROW, such as outages/basic/job or fleet/chain-.*/3")
	update  = flag.Bool("update", false, "rewrite the chosen rows instead of failing")
	tables  = flag.String("tables", "testdata", "the directory of the tables")
	seed    = flag.Int("seed", 1, "draws the traffic, the failures and the jitter; each seed has its own tables")
	trace   = flag.Bool("trace", false, "print every request")
)

// mostPrinted is the number of chosen rows up to which all their figures are printed.
const mostPrinted = 40

// suite is a card with the code that fills it in.
type suite struct {
	card
	measure   func(t *testing.T, rows []string) table
	summarize func(recorded, measured table)
	// faults are failures that -update cannot record. It may be nil.
	faults func(measured table) []string
}

func TestMain(m *testing.M) {
	flag.Parse()
	seedJitter()
	e2e.Main(m)
}

func TestScorecard(t *testing.T) {
	choice, err := regexp.Compile(*pattern)
	if err != nil {
		t.Fatalf("-rows: %v", err)
	}
	matched := false
	for _, s := range []suite{outageSuite(), coverSuite(), fleetSuite(), spareSuite(), slowSuite(), impatientSuite(), overloadSuite()} {
		var chosen []string
		for _, r := range s.rows {
			if choice.MatchString(s.name + "/" + r.name) {
				chosen = append(chosen, r.name)
			}
		}
		if len(chosen) > 0 {
			matched = true
			t.Run(s.name, func(t *testing.T) { s.run(t, chosen) })
		}
	}
	if !matched {
		t.Fatalf("-rows: %q matches no row; the tables in testdata have their names", *pattern)
	}
}

func (s suite) run(t *testing.T, chosen []string) {
	path := filepath.Join(*tables, fmt.Sprint("seed-", *seed), s.name+".tsv")
	recorded, err := readTable(path)
	rig.Must(t, err)
	missing := slices.IndexFunc(chosen, func(name string) bool { return recorded[name] == nil })
	if missing >= 0 && !*update {
		t.Fatalf("%s has no row %s; record it with -update", path, chosen[missing])
	}
	fmt.Printf("%s: %d of %d rows, compared with %s\n", s.name, len(chosen), len(s.rows), path)
	measured := s.measure(t, chosen)
	if t.Failed() {
		return
	}
	roundAsRecorded(measured)
	if len(measured) <= mostPrinted {
		printAligned(measured.format(s.columns))
	}
	s.summarize(recorded, measured)
	if s.faults != nil {
		for _, fault := range s.faults(measured) {
			t.Error(fault)
		}
	}
	worse := 0
	for _, d := range s.judge(recorded, measured) {
		fmt.Println(d.text)
		if d.fails {
			worse++
		}
	}
	if *update {
		rig.Must(t, s.merge(recorded, measured).write(path, s.columns))
	} else if worse > 0 {
		t.Errorf("%d rows or groups are worse; if that is the price of a gain, record them with -update", worse)
	}
}

// merge keeps the rows that were not measured, unless the card no longer has them.
func (s suite) merge(recorded, measured table) table {
	merged := table{}
	for _, r := range s.rows {
		if measured[r.name] != nil {
			merged[r.name] = measured[r.name]
		} else if recorded[r.name] != nil {
			merged[r.name] = recorded[r.name]
		}
	}
	return merged
}

func roundAsRecorded(t table) {
	for _, row := range t {
		for name, value := range row {
			row[name] = math.Round(value)
		}
	}
}

func printAligned(text string) {
	w := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	fmt.Fprint(w, text)
	w.Flush()
}
