package simapi_test

import (
	"strings"
	"testing"
	"time"

	"apiproxy.internal/dataplane/internal/limit"
	"apiproxy.internal/dataplane/simapi"
)

func TestEstimateInBothReleasedForms(t *testing.T) {
	const second, unit = int64(time.Second), 1000
	const now = 2 * second
	w := simapi.NewBucketWindow(limit.NewBucket(now, simapi.Params{Num: 1, Den: 1, Burst: 1}), nil)
	w.Take(now, unit)
	_, refusal := w.Take(now, unit)
	waiter := w.Queue(now, unit, refusal, simapi.Turn{Arrived: second, Deadline: 10 * second})
	if waiter == nil {
		t.Fatal("the request was not queued")
	}
	defer waiter.End()

	// A request that arrived before the waiter gets the next token, and a later one the token after it.
	for name, row := range map[string]struct{ early, late int64 }{
		"0.6.0":                    {w.Estimate(now, unit, simapi.Turn{}), w.Estimate(now, unit, simapi.Turn{Arrived: now})},
		"0.5.0":                    {w.Estimate(now, unit, int64(0)), w.Estimate(now, unit, now)},
		"0.5.0, integer constants": {w.Estimate(now, unit, 0), w.Estimate(now, unit, 2_000_000_000)},
		"0.5.0, float constants":   {w.Estimate(now, unit, 5e8), w.Estimate(now, unit, 2e9)},
	} {
		if row.early != second || row.late != 2*second {
			t.Errorf("%s: the waits are %d and %d ns, want 1 and 2 s", name, row.early, row.late)
		}
	}
}

func TestEstimateNamesAWrongType(t *testing.T) {
	defer func() {
		message, _ := recover().(string)
		if !strings.Contains(message, "time.Time; pass a Turn or an int64") {
			t.Errorf("the panic is %q", message)
		}
	}()
	new(simapi.Window).Estimate(0, 1, time.Time{})
}
