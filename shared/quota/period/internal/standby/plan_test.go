package standby

import (
	"testing"
	"time"

	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/quota/period/internal/reservation"
)

// A node has confirmed that it holds no promise, and falls silent before it hears of the next one.
func TestUnchangedPromisesAreNotWrittenAgain(t *testing.T) {
	now := time.Date(2026, 12, 10, 12, 0, 0, 0, time.UTC)
	w := &Window{Limit: 50e6, Rest: 50e6, Most: 10e6, Usual: 1000, Hold: 10 * time.Minute, Valid: 10 * time.Minute, End: now.Add(time.Hour), Length: time.Hour}
	s := Shares{all: []*Share{{node: "a", fileID: "f", fence: fenced, firstStamp: 1, raisedStamp: 1, confirmedStamp: 2}}}
	for write := 1; ; write++ {
		s.Review(now)
		plan := s.Plan(now, w, 0)
		if !plan.Due {
			break
		}
		if write > 2 {
			t.Fatalf("write %d has the promises %+v", write, plan.entries)
		}
		s.EndWrite(quota.PeriodRecord{Promises: s.BeginWrite(plan)}, 0, reservation.Succeeded, false)
	}
	if s.Totals().Withheld == 0 {
		t.Error("the node has no promise in the record")
	}
}
