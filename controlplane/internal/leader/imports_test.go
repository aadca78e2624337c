package leader

import (
	"testing"
	"time"

	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/quota/period"
	"apiproxy.internal/shared/status"
	"apiproxy.internal/shared/wire"
)

// After a lost store a's figure includes what b used while it was standalone. c joins only now.
func TestImportsAfterALostStore(t *testing.T) {
	s, doc := lead(t, Restored{Epoch: 2, Writer: "w"}), parse(t, planText)
	s.Configure(s.now, doc, status.Config{Revision: 8})
	known := map[string]quota.PeriodReport{month: {Number: s.periodsOf(month), Total: 4000, Foreign: 10_000, Carried: 10_000}}
	s.report("a", "1", func(r *wire.Report) { r.Epoch, r.Periods = 1, known })
	for _, id := range []string{"c", "b"} {
		s.report(id, "1", func(r *wire.Report) {
			used := quota.Portion{Owner: period.Owners(doc)[0], Used: 10_000, Source: id}
			r.Epoch, r.Inventory = 0, &wire.Inventory{Imports: []quota.Import{{Portion: used, End: s.wall(s.now).Add(time.Hour)}}}
			if id == "b" {
				r.Epoch, r.Periods = 1, known
			}
		})
	}
	if x := s.Leader.periods.book.Ledger(month).Status(s.wall(s.now)); x.Used != 24_000 || x.Foreign != 0 {
		t.Errorf("%+v", x)
	}
}
