package member

import (
	"math/rand/v2"
	"testing"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/wire"
)

const omittedPeriod = "window/up/main/day"

// omitBench has a pooled limit and a period, and a leader that responds to every report.
type omitBench struct {
	*bench
	edit func(*wire.Answer) // changes each response
}

func newOmitBench(t *testing.T) *omitBench {
	b := &omitBench{bench: newBench(t, Saved{}), edit: func(*wire.Answer) {}}
	b.Limits.Lease(b.now, config.GlobalLimit)
	b.Periods.Period(b.now, config.Window{Name: omittedPeriod})
	return b
}

// exchange runs for a time, and counts the reports that name the limit, and those that name the period.
func (b *omitBench) exchange(d int64) (limits, periods int) {
	for end := b.now + d; b.now < end; {
		b.after(quota.Tick)
		r, a := b.reports[len(b.reports)-1], b.answer()
		a.Stamp = b.now
		if entry, named := r.Limits[config.GlobalLimit]; named {
			limits++
			a.Limits = map[string]quota.Answer{config.GlobalLimit: {
				Term: 7 << 32, Seq: entry.Seq, Nonce: r.Nonce, Lease: 60 * second, Stamp: b.now, Standby: quota.Token, MayOmit: entry.Steady,
			}}
		}
		if entry, named := r.Periods[omittedPeriod]; named {
			periods++
			a.Periods = map[string]quota.PeriodAnswer{omittedPeriod: {Number: 1, Left: 3600 * second, MayOmit: entry.Steady}}
		}
		b.edit(&a)
		b.Hear(b.now, a)
	}
	return limits, periods
}

func TestReportsOmitOnlyWithPermission(t *testing.T) {
	const all = int(2 * second / quota.Tick)
	for name, row := range map[string]struct {
		edit        func(*wire.Answer)
		least, most int
	}{
		"permitted":        {func(*wire.Answer) {}, 2, 3},
		"in use elsewhere": {func(a *wire.Answer) { a.InUse = []string{config.GlobalLimit, omittedPeriod} }, all, all},
		"a new leader":     {func(a *wire.Answer) { a.Epoch, a.Limits, a.Periods = 8, nil, nil }, all, all},
		"no stamp":         {func(a *wire.Answer) { a.Epoch, a.Stamp = 8, 0 }, all, all},
		// The entries return after omitFor at the latest, and stay until a response has them.
		"lost responses": {func(a *wire.Answer) { a.Limits, a.Periods = nil, nil }, all - int(omitFor/quota.Tick), all},
	} {
		b := newOmitBench(t)
		b.exchange(second)
		b.edit = row.edit
		b.exchange(quota.Tick)
		limits, periods := b.exchange(2 * second)
		if min(limits, periods) < row.least || max(limits, periods) > row.most {
			t.Errorf("%s: %d reports name the limit and %d the period, want %d to %d", name, limits, periods, row.least, row.most)
		}
	}
}

func TestReturnedUnitsWaitForTheNextRepetition(t *testing.T) {
	const granted = 64_000
	b := newOmitBench(t)
	var keep, returned int64 = granted, 0
	b.edit = func(a *wire.Answer) {
		if entry, named := a.Periods[omittedPeriod]; named {
			entry.Granted, entry.Keep = granted, keep
			a.Periods[omittedPeriod] = entry
			returned = b.reports[len(b.reports)-1].Periods[omittedPeriod].Returned
		}
	}
	b.exchange(second)
	keep = granted / 4
	if _, named := b.exchange(2 * second); named > 3 || returned != granted-keep {
		t.Errorf("%d reports name the period and return %d, want at most 3 and %d", named, returned, granted-keep)
	}
}

func TestLatePermissionDoesNotHideAChange(t *testing.T) {
	b := newOmitBench(t)
	var late wire.Answer
	b.edit = func(a *wire.Answer) {
		if a.Limits[config.GlobalLimit].MayOmit {
			late = *a
		}
	}
	b.exchange(second)
	b.Limits.Lease(b.now, config.GlobalLimit).Bucket().TakeAmount(b.now, quota.Token)
	for range 5 {
		b.after(quota.Tick)
		if entry := b.reports[len(b.reports)-1].Limits[config.GlobalLimit]; entry.Refused != 1 || entry.Steady {
			t.Fatalf("the report has %+v", entry)
		}
		b.Hear(b.now, late)
	}
}

// The leader lends the share for quota.StandbyAfter from the stamp that a report repeats.
func TestOmissionPostponesStandby(t *testing.T) {
	b := newOmitBench(t)
	b.exchange(second)
	for b.reports[len(b.reports)-1].Limits[config.GlobalLimit].Seq == 0 {
		b.exchange(quota.Tick)
	}
	b.exchange(omitFor / 2)
	b.after(quota.Tick)
	stamp := b.reports[len(b.reports)-1].Stamp
	b.after(stamp + quota.StandbyAfter - quota.Tick - b.now)
	if s := b.Limits.Lease(b.now, config.GlobalLimit).Bucket().Room(b.now); stamp == 0 || s != 0 {
		t.Errorf("%d ms after stamp %d, the node has taken back a capacity of %d", (b.now-stamp)/ms, stamp, s)
	}
}

// A repeated entry has a stamp of almost a second ago, which would not keep its share on loan.
func TestFirstRepetitionPostponesStandby(t *testing.T) {
	b := newOmitBench(t)
	b.exchange(second)
	lastEntry := func() quota.Report { return b.reports[len(b.reports)-1].Limits[config.GlobalLimit] }
	b.exchange(omitFor / 2)
	if lastEntry().Seq != 0 {
		t.Fatalf("the entry is not omitted: %+v", lastEntry())
	}
	b.edit = func(a *wire.Answer) { a.Limits = nil }
	for lastEntry().Seq == 0 {
		b.exchange(quota.Tick)
	}
	stamp := lastEntry().Postponed
	if age := b.now - stamp; age > quota.Tick {
		t.Fatalf("the first repetition has a stamp of %d ms ago", age/ms)
	}
	b.exchange(quota.Tick)
	if lastEntry().Postponed != 0 {
		t.Error("the second repetition postpones the share too, although the leader does not respond about it")
	}
	b.after(stamp + quota.StandbyAfter - quota.Tick/2 - b.now)
	if room := b.Limits.Lease(b.now, config.GlobalLimit).Bucket().Room(b.now); room != 0 {
		t.Errorf("%d ms after its stamp, the node has taken back a capacity of %d", (b.now-stamp)/ms, room)
	}
}

// Responses arrive late, twice or never, while the entry changes.
func TestOnlyPermittedContentIsOmitted(t *testing.T) {
	omitted := 0
	for seed := range uint64(200) {
		dice := rand.New(rand.NewPCG(seed, 0))
		all := entries[int]{}
		type report struct {
			nonce   int64
			version int
			mayOmit bool
		}
		var sent []report
		var newestAnswered report
		version := 1
		for now := int64(quota.Tick); now < 5*second; now += quota.Tick {
			if dice.IntN(8) == 0 {
				version++
			}
			if all.update(now, "limit", version, false).isOmittable(now) {
				omitted++
				if a := newestAnswered; a.version != version || !a.mayOmit || now-a.nonce >= omitFor {
					t.Fatalf("seed %d: version %d is omitted at %d after %+v", seed, version, now, a)
				}
			} else {
				sent = append(sent, report{now, version, dice.IntN(3) > 0})
			}
			answered := sent[max(len(sent)-1-dice.IntN(4), 0)]
			all.permit("limit", answered.nonce, answered.mayOmit)
			if answered.nonce > newestAnswered.nonce {
				newestAnswered = answered
			}
		}
	}
	if omitted == 0 {
		t.Error("nothing was omitted")
	}
}

// Whenever the leader falls silent, the share begins quota.StandbyAfter after its last response. Earlier
// the leader may still lend it, and later the node would refuse requests needlessly.
func TestOmittedPeriodBeginsStandbyOnTime(t *testing.T) {
	for silentAt := int64(second); silentAt < 2*second; silentAt += quota.Tick {
		b := newOmitBench(t)
		period := b.Periods.Period(b.now, config.Window{Name: omittedPeriod})
		period.Hold("file")
		var lastNamed int64
		b.edit = func(a *wire.Answer) {
			if entry, named := a.Periods[omittedPeriod]; named {
				terms := &quota.PromiseTerms{Ceiling: 1e6, Hold: 60 * second}
				entry.Standby = &quota.PromiseAnswer{Stamp: b.now, Terms: terms}
				a.Periods[omittedPeriod] = entry
				lastNamed = b.now
			}
		}
		b.exchange(silentAt)
		b.after(quota.StandbyAfter / 2)
		acknowledged := lastNamed
		for _, r := range b.reports {
			if _, named := r.Periods[omittedPeriod]; !named {
				acknowledged = max(acknowledged, r.Stamp)
			}
		}
		// Reports confirm the leader's stamp only until the share begins.
		hasBegun := func(at int64) bool { return period.Report(at, false).Standby.Stamp == 0 }
		if begins := acknowledged + quota.StandbyAfter; hasBegun(begins-1) || !hasBegun(begins) {
			t.Errorf("silent after %d ms: the share does not begin a second after the acknowledged stamp", silentAt/ms)
		}
	}
}
