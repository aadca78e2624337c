package recent

import (
	"strconv"
	"testing"
	"time"

	"apiproxy.internal/dataplane/internal/outcome"
	"apiproxy.internal/shared/explain"
)

func TestRequests(t *testing.T) {
	r := New(0)
	at := time.Unix(0, 0)
	add := func(kind outcome.ErrorType, id string) {
		at = at.Add(time.Second)
		r.Add(kind, &explain.Request{RequestID: id, Time: at})
	}
	add(outcome.Timeout, "slow")
	add(outcome.Timeout, "twice")
	add(outcome.RateLimit, "twice")
	for i := range 2*each + 1 {
		add(outcome.RateLimit, strconv.Itoa(i))
	}
	for id, want := range map[string]int{
		"slow": 1, "twice": 1, // a flood of one kind leaves the others alone
		strconv.Itoa(2 * each): 1, strconv.Itoa(each + 1): 1, strconv.Itoa(each): 0, // the oldest go first
		"never": 0, "": 0,
	} {
		if got := r.Find(id); len(got) != want {
			t.Errorf("%q is found %d times, want %d", id, len(got), want)
		}
	}
	add(outcome.ConnectionBroken, "slow")
	if got := r.Find("slow"); len(got) != 2 || !got[0].Time.After(got[1].Time) {
		t.Errorf("the newest is not the first: %+v", got)
	}
}

func TestWants(t *testing.T) {
	for _, step := range []int64{1000, 1024, 1e6, 1e7} { // of the clock
		r, sample := New(0), 0
		for i := range int64(100 * sampled) {
			if r.Wants(outcome.None, i*step) {
				sample++
			}
		}
		if sample < 50 || sample > 200 {
			t.Errorf("steps of %d ns: %d of %d successes are wanted, want about 100", step, sample, 100*sampled)
		}
	}
	r, flood := New(0), 0
	for now := int64(0); now < 10e9; now += 100_000 {
		if r.Wants(outcome.RateLimit, now) {
			flood++
		}
	}
	if want := each + 10*perSecond; flood < want-1 || flood > want+1 {
		t.Errorf("%d of 100,000 refusals in 10 s are wanted, want %d", flood, want)
	}
	if !r.Wants(outcome.Timeout, 10e9) {
		t.Error("a flood of refusals keeps a failure from being remembered")
	}
}

func BenchmarkWants(b *testing.B) {
	r := New(0)
	for now := int64(0); b.Loop(); now += 1000 {
		r.Wants(outcome.None, now)
	}
}

func BenchmarkFlood(b *testing.B) {
	r := New(0)
	for now := int64(0); b.Loop(); now += 1000 {
		r.Wants(outcome.RateLimit, now)
	}
}
