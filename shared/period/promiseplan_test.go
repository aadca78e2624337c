package period

import (
	"testing"
	"time"

	"apiproxy.internal/shared/quota"
)

// A node has confirmed that it holds no promise, and falls silent before it hears of the next one.
func TestUnchangedPromisesAreNotWrittenAgain(t *testing.T) {
	now := time.Date(2026, 12, 10, 12, 0, 0, 0, time.UTC)
	l := New(Params{Limit: 50_000 * unit, Standby: 10_000 * unit, Hold: int64(10 * time.Minute), Rule: hours}, "leader", quota.PeriodRecord{}, 0)
	l.Open()
	l.advance(now)
	l.standby.shares = []*standbyShare{{node: "a", fileID: "f", fenced: true, firstStamp: 1, raisedStamp: 1, confirmedStamp: 2}}
	for seq := uint64(1); ; seq++ {
		record, _, due := l.Write(now)
		if !due {
			break
		}
		if seq > 2 {
			t.Fatalf("write %d has the promises %+v", seq, *record.Promises)
		}
		l.Stored(now, record, seq)
	}
	if l.Status(now).Standby == 0 {
		t.Error("the node has no promise in the record")
	}
}
