package standby

import (
	"testing"
	"time"

	"apiproxy.internal/shared/quota"
)

func TestEachNodeGetsAnEqualPartOfABudget(t *testing.T) {
	const nodes, unit = 3, 1000
	now := time.Date(2026, 12, 10, 12, 0, 0, 0, time.UTC)
	for _, row := range []struct{ limit, vanished, want int64 }{{20, 0, 1}, {50, 0, 2}, {300, 0, 12}, {2000, 300, 1}, {2000, 1000, 1}} {
		for active := range nodes + 1 {
			limit := row.limit * unit
			w := &Window{Limit: limit, Rest: limit, Most: limit / 4, Bound: limit * 15 / 100, Usual: unit, Nodes: nodes, Hold: time.Minute, End: now.Add(time.Hour)}
			s := Shares{live: active, totals: Totals{Silent: row.vanished * unit}}
			for range active {
				s.all = append(s.all, &Share{presence: responsive})
			}
			s.divide(now, w)
			for _, share := range s.all {
				if got := s.target(now, w, share).Ceiling; got != row.want*unit {
					t.Errorf("%+v: each of %d active nodes gets %d", row, active, got)
				}
			}
			if offer, _ := s.IdleOffer(w); quota.IdleShare(offer, nodes, unit) != row.want*unit {
				t.Errorf("%+v: the offer beside %d active nodes is %d", row, active, offer)
			}
		}
	}
}
