package pacing

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"apiproxy.internal/shared/quota"
)

const (
	day    = 24 * time.Hour
	month  = 30 * day
	maxAge = 30 * time.Minute
)

// request asks for prices of coins in a currency, or for another resource without coins.
type request struct {
	at       time.Duration
	resource string
	coins    []uint64
}

// wallet is a month of a ticker that polls three prices, and of visits by 500 users. load is a
// factor of up to 2 for the usual 200 visits a day.
func wallet(seed uint64, load func(at time.Duration) float64) (all []request) {
	random := rand.New(rand.NewPCG(seed, 1))
	around := func(mean time.Duration) time.Duration { return time.Duration(random.ExpFloat64() * float64(mean)) }
	popular := rand.NewZipf(random, 1.2, 1, 1999)
	users := make([]request, 500)
	for i := range users {
		users[i].resource = "usd"
		if random.Float64() > 0.85 {
			users[i].resource = "eur"
		}
		for range 1 + random.IntN(11) {
			users[i].coins = append(users[i].coins, popular.Uint64())
		}
		slices.Sort(users[i].coins)
		users[i].coins = slices.Compact(users[i].coins)
	}
	for start := time.Duration(0); start < month; start += around(day / 400) {
		if 2*random.Float64() >= load(start) {
			continue
		}
		user, stay := users[random.IntN(len(users))], around(3*time.Minute)
		for user.at = start; user.at < start+stay; user.at += 31500 * time.Millisecond {
			all = append(all, user)
		}
		browse := func(chance float64, resource string) {
			if random.Float64() < chance {
				all = append(all, request{at: start + time.Duration(random.Float64()*float64(stay)), resource: resource})
			}
		}
		browse(0.5, fmt.Sprint("chart", user.coins[random.IntN(len(user.coins))], user.resource, max(random.IntN(4), 1)))
		browse(0.3, "markets"+user.resource)
		browse(0.1, "list")
	}
	for at := time.Duration(0); at < month; at += 61500 * time.Millisecond {
		all = append(all, request{at, "usd", []uint64{0, 1, 2}})
	}
	slices.SortFunc(all, func(a, b request) int { return cmp.Compare(a.at, b.at) })
	return slices.DeleteFunc(all, func(r request) bool { return r.at >= month })
}

// resource is a cache of one resource. A purchase renews the 500 coins that were wanted last.
type resource struct {
	bought map[uint64]time.Duration
	wanted []uint64
}

func (c *resource) serve(r request, lifetime time.Duration) (age time.Duration, paid bool) {
	if r.coins == nil {
		r.coins = []uint64{0}
	}
	for _, coin := range r.coins {
		if i := slices.Index(c.wanted, coin); i >= 0 {
			c.wanted = slices.Delete(c.wanted, i, i+1)
		}
		c.wanted = slices.Insert(c.wanted[:min(len(c.wanted), 499)], 0, coin)
		at, known := c.bought[coin]
		paid = paid || !known
		age = max(age, r.at-at)
	}
	if !paid && age < lifetime {
		return age, false
	}
	for _, coin := range c.wanted {
		c.bought[coin] = r.at
	}
	return 0, true
}

// window applies the rule to a month.
type window struct {
	credits int64
	state   quota.PacingState
}

func (w *window) pressure(at time.Duration, paid, saved int64) (pressure float64) {
	left := float64(month-at) / float64(month)
	w.state, pressure = Next(w.state, Step{Limit: w.credits, Left: w.credits - paid, TimeLeft: left, TrafficLeft: left, UntilReset: month - at, Saved: saved})
	return pressure
}

type setup struct {
	credits int
	from    time.Duration // Pacing is turned on then.
	forgets bool          // The rule loses its state before each request.
}

type result struct {
	paid    int
	meanAge time.Duration
	allowed [30][]time.Duration // These are the paced ages, by day.
}

func replay(requests []request, s setup) (got result) {
	w := window{credits: int64(s.credits)}
	var saved int64
	var ages, counted time.Duration
	cache := map[string]*resource{}
	for _, r := range requests {
		if s.forgets {
			w.state = quota.PacingState{}
		}
		var allowed time.Duration
		if r.at >= s.from {
			pressure := w.pressure(r.at, int64(got.paid), saved)
			allowed = quota.Pressure(pressure * float64(quota.FullPressure)).Age(maxAge)
		}
		got.allowed[r.at/day] = append(got.allowed[r.at/day], allowed)
		if cache[r.resource] == nil {
			cache[r.resource] = &resource{bought: map[uint64]time.Duration{}}
		}
		lifetime := time.Minute
		if r.resource == "list" {
			lifetime = 30 * time.Minute
		}
		age, paid := cache[r.resource].serve(r, max(lifetime, allowed))
		if paid {
			got.paid++
		}
		saved = 0
		if age >= lifetime {
			saved = 1
		}
		if r.resource != "list" {
			ages += age
			counted++
		}
	}
	got.meanAge = ages / counted
	return got
}

func steady(time.Duration) float64 { return 1 }

func quietNights(at time.Duration) float64 {
	if at%day >= 16*time.Hour {
		return 0.1
	}
	return 1.45
}

func doubledOnDays11To13(at time.Duration) float64 {
	if at >= 10*day && at < 13*day {
		return 2
	}
	return 1
}

func TestMonthLasts(t *testing.T) {
	for _, c := range []struct {
		name    string
		load    func(time.Duration) float64
		setup   setup
		meanAge time.Duration
	}{
		{"steady", steady, setup{credits: 10_000}, 330 * time.Second},
		{"without state", steady, setup{credits: 10_000, forgets: true}, 330 * time.Second},
		{"quiet nights", quietNights, setup{credits: 10_000}, maxAge},
		{"doubled", doubledOnDays11To13, setup{credits: 10_000}, maxAge},
		{"turned on after a day", steady, setup{credits: 10_000, from: day}, maxAge},
	} {
		for seed := range uint64(2) {
			t.Run(fmt.Sprint(c.name, " ", seed), func(t *testing.T) {
				got := replay(wallet(seed, c.load), c.setup)
				t.Logf("%d credits, mean age %.0f s", got.paid, got.meanAge.Seconds())
				if got.paid > c.setup.credits || got.paid < c.setup.credits*95/100 || got.meanAge > c.meanAge {
					t.Errorf("want 95 to 100 %% of the credits, and a mean age of at most %s", c.meanAge)
				}
				for d := 4; d < 29; d++ {
					swing := time.Duration(5)
					if d >= 25 { // In the last days, one afternoon is much of the rest.
						swing = 10
					}
					if least, most := slices.Min(got.allowed[d]), slices.Max(got.allowed[d]); most > swing*least {
						t.Errorf("on day %d the age swings between %s and %s", d+1, least, most)
					}
				}
			})
		}
	}
}

func TestEnoughQuotaChangesNothing(t *testing.T) {
	for _, load := range []func(time.Duration) float64{quietNights, doubledOnDays11To13} {
		requests := wallet(1, load)
		needed := replay(requests, setup{from: month}).paid
		got := replay(requests, setup{credits: needed * 105 / 100})
		if oldest := slices.Max(slices.Concat(got.allowed[:]...)); oldest > 0 {
			t.Errorf("paced up to %s with 5 %% to spare", oldest)
		}
	}
}

// Half of the month goes on its first day. Later traffic is light, so the rest is enough.
func TestPressureEndsAfterBackfill(t *testing.T) {
	w := window{credits: 10_000}
	if got := w.pressure(day, 5000, 0); got < 0.999 {
		t.Errorf("pressure after the backfill: %v", got)
	}
	if got := w.pressure(4*day, 5100, 0); got > 0.001 {
		t.Errorf("pressure three days later: %v", got)
	}
}

// 200 of 10,000 credits are left for the last hour, and one is spent in each minute.
func TestRestThatSufficesIsNotPaced(t *testing.T) {
	w := window{credits: 10_000}
	for minutes := 60; minutes >= 0; minutes-- {
		until := time.Duration(minutes) * time.Minute
		if got := w.pressure(month-until, int64(9860-minutes), 0); got > 0 {
			t.Fatalf("pressure %v with %s to go", got, until)
		}
	}
}
