package store

import (
	"slices"
	"testing"
	"time"

	"apiproxy.internal/controlplane/internal/kv/kvtest"
	"apiproxy.internal/controlplane/internal/usage"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/wire"
)

func TestOnlyWantedDaysAreRead(t *testing.T) {
	s, ctx, now := newTestStore(t), t.Context(), time.Now()
	rules := usage.Rules{"p": {"eth_call"}}
	store := func(name string) {
		for age := 1; age <= usage.Days+20; age++ {
			date := usage.Date(now.UTC().AddDate(0, 0, -age))
			s.put(t, wire.DaysBucket, date, wire.EncodeAt(wire.DaysBucket, date, wire.Day{Head: wire.Now(), Usage: []wire.Usage{{Plan: "p", Name: name}}}))
		}
	}
	store("eth_call")
	calls := map[string]int{}
	days := s.buckets(wire.DaysBucket).(*kvtest.Memory)
	days.Fail = func(operation, _ string) error {
		calls[operation]++
		return nil
	}
	expect := func(step string, err error, reads, writes int) {
		t.Helper()
		if err != nil || calls["get"] != reads || calls["update"] != writes || calls["list"] > 0 {
			t.Errorf("%s: %v, want %d reads and %d writes; %v", step, calls, reads, writes, err)
		}
		clear(calls)
	}
	ledger, err := s.OpenUsage(ctx, nil, rules)
	expect("the start", err, 2, 0)
	expect("days that have names", s.NameRules(ctx, rules), 2, 0)
	expect("the clean-up", s.DropDays(ctx, now), 0, 0)
	today := usage.Query{By: usage.ByCaller, From: usage.Date(now), To: usage.Date(now), Now: now}
	expect("today's query", s.Days(ctx, ledger, WholeDay, today.Needs, func(string, wire.Day) {}), 1, 0)
	if dates, err := days.Keys(ctx); err != nil || len(dates) != usage.Days {
		t.Errorf("%d days are left, %v", len(dates), err)
	}

	store("")
	if err := s.NameRules(ctx, rules); err != nil {
		t.Fatal(err)
	}
	clear(calls)
	err = s.Days(ctx, ledger, WholeDay, func(date string) bool { return date < today.From && !usage.IsExpired(date, now.AddDate(0, 0, 1)) }, func(date string, day wire.Day) {
		if calls["get"] != 1 || day.Usage[0].Name != "eth_call" {
			t.Errorf("%s: %+v after %d reads", date, day, calls["get"])
		}
		clear(calls)
	})
	expect("a long range", err, 0, 0)
}

func oneProvider(t *testing.T) *config.Document {
	t.Helper()
	doc, _, err := config.Parse([]byte(`
plans: {p: {windows: {day: {limit: 10, per: day}}}}
providers: {up: {upstream: "http://127.0.0.1:1", plan: p}}`))
	if err != nil {
		t.Fatal(err)
	}
	return doc
}

func TestRemovedBreakersAndEndedHoldsGo(t *testing.T) {
	s, ctx := newTestStore(t), t.Context()
	for _, name := range []string{"up", "removed"} {
		s.put(t, wire.BreakerBucket, name, nil)
		s.put(t, wire.ConfigBucket, wire.HoldKey(name), nil)
	}
	if err := s.DropHold(ctx, "removed"); err != nil {
		t.Fatal(err)
	}
	for _, before := range []time.Time{{}, time.Now()} {
		err := s.DropBreakers(ctx, before, oneProvider(t))
		for bucket, prefix := range map[string]string{wire.BreakerBucket: "", wire.ConfigBucket: wire.HoldKey("")} {
			keys, errKeys := s.buckets(bucket).Keys(ctx)
			if err != nil || errKeys != nil || !slices.Contains(keys, prefix+"up") || slices.Contains(keys, prefix+"removed") != before.IsZero() {
				t.Errorf("before %v: %s has %q; %v, %v", before, bucket, keys, err, errKeys)
			}
		}
	}
}

func TestRemovedWindowsGoAfterTheirPeriod(t *testing.T) {
	doc := oneProvider(t)
	s, now, configured := newTestStore(t), time.Now(), doc.Windows()[0].Name
	promises := &[]quota.PromiseEntry{{}}
	for window, record := range map[string]quota.PeriodRecord{
		configured:       {End: now.Add(-time.Hour)},
		"ended":          {End: now.Add(-time.Second)},
		"running":        {End: now.Add(time.Second)},
		"standby":        {End: now.Add(-time.Hour), Promises: promises},
		"standby-lapsed": {End: now.Add(-26 * time.Hour), Promises: promises},
	} {
		s.put(t, wire.PeriodsBucket, window, wire.EncodeAt(wire.PeriodsBucket, window, wire.Period{Head: wire.Now(), PeriodRecord: record}))
	}
	if err := s.DropPeriods(t.Context(), now, doc); err != nil {
		t.Fatal(err)
	}
	want := slices.Sorted(slices.Values([]string{configured, "running", "standby"}))
	if left, err := s.buckets(wire.PeriodsBucket).Keys(t.Context()); err != nil || !slices.Equal(left, want) {
		t.Errorf("left are %q, want %q; %v", left, want, err)
	}
}
