package period

import (
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/quota"
)

// heard is what a node knows of each name.
func (s *shelf) heard() map[string]quota.PeriodReport {
	all := map[string]quota.PeriodReport{}
	for _, name := range s.Names() {
		a, _ := s.Ledger(name).Report(s.now, "n", 1, true, quota.PeriodReport{Series: 1})
		s.Ledger(name).Forget("n")
		all[name] = quota.PeriodReport{Series: 1, Number: a.Number, Total: a.Total, Foreign: a.Foreign, Carried: a.Carried, Corrected: a.Corrected}
	}
	return all
}

func (s *shelf) repair(known map[string]quota.PeriodReport) {
	for _, name := range s.Names() {
		s.Ledger(name).Report(s.now, "n", 1, false, known[name])
		s.Ledger(name).Forget("n")
	}
}

// smallLayout has limits of 100, of which nothing is reserved ahead.
func smallLayout(t *testing.T, words string) *config.Document {
	t.Helper()
	doc := layout(t, words)
	for _, plan := range doc.Plans {
		for name, w := range plan.Windows {
			w.Limit = 100 * config.Unit
			plan.Windows[name] = w
		}
	}
	return doc
}

// A step is a layout, what its first window spends ("+4"), or a correction of that ("=90").
// The new leader begins with the last layout or the first, and may hear an outdated node.
func TestTotalsSurviveALostStore(t *testing.T) {
	for _, row := range []struct {
		steps   string
		want    []int64
		foreign int64 // at most
	}{
		{"p/a=X > +14 > p/b=X", []int64{14}, 0},
		{"p/a=X > +14 > p/a=X:b", []int64{14}, 0},
		{"p/a=X > +14 > p/b=X > +4", []int64{18}, 0},
		{"p/a=X > +14 > p/b=X > +6 > p/a=X > +4", []int64{24}, 0},
		{"p/a=X > +14 > p/b=X > +6 > p/c=X > +4", []int64{24}, 0},
		{"p/a=X p/b=Y > +14 > p/a=Y p/b=X > +4", []int64{4, 14}, 0},
		{"p/a=X > =90", []int64{90}, 90},
		{"p/a=X > +14 > =90", []int64{90}, 76},
		{"p/a=X > +14 > =90 > =5", []int64{5}, 0},
		{"p/a=X > +14 > p/b=X > =5", []int64{5}, 0},
	} {
		for mode := range 6 {
			s := newShelf()
			var docs []*config.Document
			var outdated map[string]quota.PeriodReport
			for step := range strings.SplitSeq(row.steps, " > ") {
				outdated, s.now = s.heard(), s.now.Add(time.Second)
				n, err := strconv.ParseInt(step[1:], 10, 64)
				if err != nil {
					docs = append(docs, smallLayout(t, step))
					s.Configure(s.now, docs[len(docs)-1])
				} else if name := docs[len(docs)-1].Windows()[0].Name; step[0] == '+' {
					s.spend(name, n)
				} else {
					s.Ledger(name).SetUsed(s.now, n*unit)
				}
				s.write(-1)
			}
			known, doc := s.heard(), docs[len(docs)-1]
			clear(s.store)
			s.start(doc)
			if mode >= 3 && len(row.want) == 1 { // a swap is told by the last layout only
				s.start(docs[0])
				s.repair(known)
				s.Configure(s.now, doc)
			}
			for _, node := range [][]map[string]quota.PeriodReport{{known}, {outdated, known}, {known, outdated}}[mode%3] {
				s.repair(node)
			}
			s.write(-1)
			s.start(doc)
			if got := s.totals(doc); !slices.Equal(got, row.want) {
				t.Errorf("%s, mode %d: used %v, want %v", row.steps, mode, got, row.want)
			}
			for i, w := range doc.Windows() {
				if got := s.Ledger(w.Name).Status(s.now).Foreign / unit; got > row.foreign || (got < 0 && !strings.Contains(row.steps, "=5")) {
					t.Errorf("%s, mode %d: %d units of %s are foreign", row.steps, mode, got, w.Name)
				}
				if !s.spend(w.Name, 100-row.want[i]) || s.spend(w.Name, 1) {
					t.Errorf("%s, mode %d: %s does not serve exactly the rest", row.steps, mode, w.Name)
				}
			}
		}
	}
}

func TestImportCountsOnceAfterALostStore(t *testing.T) {
	for _, importFirst := range []bool{true, false} {
		s, doc := newShelf(), smallLayout(t, "p/a=X")
		usage := func(node string, units int64) []quota.Import {
			return []quota.Import{{Owner: Owners(doc)[0], Used: units * unit, Source: node, End: s.now.Add(time.Hour)}}
		}
		s.Configure(s.now, doc)
		s.Import(s.now, usage("first", 10))
		s.spend("window/p/a/month", 4)
		known := s.heard()
		clear(s.store)
		s.start(doc)
		if importFirst {
			s.Reimport(s.now, usage("first", 10))
		}
		s.repair(known)
		s.Import(s.now, usage("new", 7))
		s.Reimport(s.now, usage("first", 10))
		if got := s.Ledger("window/p/a/month").Status(s.now); got.Used != 21*unit || got.Foreign != 0 {
			t.Errorf("import first: %t; %+v", importFirst, got)
		}
	}
}
