package tier

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"
)

func TestClassOf(t *testing.T) {
	for _, c := range []struct {
		a, b string
		same bool
	}{
		{"/wallets/0xab12/portfolio", "/wallets/0xffe3/portfolio", true},
		{"/items/7?page=1", "/items/123456?page=22", true},
		{"/jobs/6f1c-abcd-4e", "/jobs/beef-12ab-ff", true},
		{"/wallets/0xab12/portfolio", "/wallets/0xab12/positions", false},
		{`["0xab1","0x10"]`, `["0xcd2","0x2f"]`, true},
		{`["0xab1","0x10"]`, `["0xab1","latest"]`, false},
	} {
		if same := ClassOf("p", []byte(c.a)) == ClassOf("p", []byte(c.b)); same != c.same {
			t.Errorf("%s and %s: same class = %v", c.a, c.b, same)
		}
	}
	if ClassOf("p1", []byte("/x")) == ClassOf("p2", []byte("/x")) {
		t.Error("two providers share a class")
	}
}

func numbered(i int) Key { return AnswerKey("", fmt.Append(nil, i)) }

func TestReuseSkipsOnlyBusyUniqueTraffic(t *testing.T) {
	const misses = 100_000
	for name, c := range map[string]struct {
		gap         time.Duration
		reuse       float64
		least, most int // skipped
	}{
		"unique":           {time.Millisecond, 0, misses * 95 / 100, misses * 98 / 100},
		"unique, but slow": {time.Second, 0, 0, 0},
		"seldom reused":    {time.Millisecond, 0.002, 0, 0},
	} {
		r, random, skipped := new(Reuse), rand.New(rand.NewPCG(1, 2)), 0
		if c.reuse > 0 {
			r.Heard(1)
		}
		for i := range misses {
			r.Seen(2) // another class has no effect
			if r.Skip(1, numbered(i), 1, int64(i)*int64(c.gap)) {
				skipped++
			} else if random.Float64() < c.reuse {
				r.Seen(1)
			}
		}
		if skipped < c.least || skipped > c.most {
			t.Errorf("%s: %d skipped, want %d to %d", name, skipped, c.least, c.most)
		}
	}
}

// After unique traffic, each key is requested at three nodes at once.
func TestReuseNoticesWhenItBegins(t *testing.T) {
	const unique, reused = 5000, 10_000
	for _, connected := range []bool{true, false} {
		nodes, requests := make([]Reuse, 3), 0
		for i := range unique {
			nodes[i%3].Skip(1, numbered(i), 1, 0)
		}
		for i := unique; i < unique+reused; i++ {
			claimed := false
			for n := range nodes {
				switch r := &nodes[(i+n)%3]; {
				case r.Skip(1, numbered(i), 1, 0):
					requests++
				case !claimed:
					claimed = true
					requests++
				case r.Seen(1) && connected:
					for other := range nodes {
						nodes[other].Heard(1)
					}
				}
			}
		}
		if requests > reused*102/100 {
			t.Errorf("connected %v: %d requests for %d keys", connected, requests, reused)
		}
	}
}

func TestBatchesAndLargeResponsesEndTheTrialSooner(t *testing.T) {
	for name, c := range map[string]struct{ misses, size, requests int }{
		"small responses": {1, 500, trialMisses},
		"batches":         {100, 500, 16},
		"large responses": {1, 1 << 20, 16},
	} {
		var r Reuse
		requests := 0
		for ; !r.Unique(1); requests++ {
			r.Skip(1, numbered(requests), c.misses, 0)
			r.Written(1, c.size)
		}
		if requests != c.requests {
			t.Errorf("%s: unique after %d requests, want %d", name, requests, c.requests)
		}
	}
}
