package lease

import (
	"testing"
	"time"

	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/quota/period"
)

func TestRareRequestsCauseOneWriteAtMost(t *testing.T) {
	const requests, cost = 24, 1000
	day := func(time.Time) (int64, time.Time) { return 1, midnight.Add(24 * time.Hour) }
	o := newOffice(t, 0)
	o.ledger = period.New(period.Params{Limit: 10_000 * cost, Rule: day}, "a", quota.PeriodRecord{}, 0)
	o.ledger.Open()
	pause := func() {
		for range 5 * second / quota.Tick {
			o.now += quota.Tick
			o.exchange(false)
		}
	}
	pause()
	before := o.writes
	for sent := int64(1); sent <= requests; sent++ {
		if !o.spend(cost) {
			t.Fatalf("request %d is refused", sent)
		}
		recorded := o.record.Reserved - o.record.Spare
		if recorded < sent*cost {
			t.Fatalf("%d is recorded after %d requests", recorded, sent)
		}
		pause()
	}
	writes := o.writes - before
	t.Logf("%d writes for %d requests", writes, requests)
	if writes > requests {
		t.Error("a request causes more than one write")
	}
}
