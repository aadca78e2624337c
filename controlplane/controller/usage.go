package controller

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"apiproxy.internal/controlplane/internal/kv"
	"apiproxy.internal/controlplane/internal/leader"
	"apiproxy.internal/controlplane/internal/store/stored"
	"apiproxy.internal/controlplane/internal/usage"
	"apiproxy.internal/shared/wire"
)

// usageEvery is how often the usage of accounts is stored.
const usageEvery = 5 * time.Second

// openUsage continues the day.
func (c *Controller) openUsage(ctx context.Context, members []wire.Member, rules usage.Rules) error {
	now, b := time.Now(), c.bucket(wire.DaysBucket)
	var day wire.Day
	e, err := b.Get(ctx, usage.Date(now))
	if err == nil {
		day, err = c.day(ctx, b, e)
	} else if errors.Is(err, kv.ErrNotFound) { // nothing is stored of today: nodes go on from yesterday's counts
		if e, err = b.Get(ctx, usage.Date(now.Add(-24*time.Hour))); err == nil {
			day, err = c.day(ctx, b, e)
			day.Usage, day.Callers = nil, nil
		}
	}
	if err != nil && !errors.Is(err, kv.ErrNotFound) {
		return err
	}
	known := make([]string, 0, len(members))
	for _, m := range members {
		known = append(known, m.Incarnation)
	}
	rules.Name(day.Usage)
	c.usage = usage.New(now, day, known)
	return nil
}

// day reads what is stored of a day, or what was there before if that cannot be used.
func (c *Controller) day(ctx context.Context, b stored.Bucket, e kv.Entry) (wire.Day, error) {
	day, err := stored.Decode[wire.Day](b, e)
	if err == nil {
		return day, nil
	}
	c.tellDamage(b.Name, e.Key, err, "what was stored before of the usage of that day")
	day, _, err = stored.Before(ctx, b, e.Key, stored.Decode[wire.Day])
	return day, err
}

// keepUsage stores the usage of accounts again and again, and at the end.
func (c *Controller) keepUsage(first usage.Rules) {
	if err := c.nameRules(c.running, first); err != nil && c.running.Err() == nil {
		c.log.Warn("usage of an older release stays without the names of cost rules; the next leader retries", "error", err.Error())
	}
	t := time.NewTicker(usageEvery)
	defer t.Stop()
	var epoch uint64
	cleaned := ""
	var month map[string]wire.Day
	for {
		month = c.showUsage(month)
		c.ask(func(l *leader.Leader, _ time.Time) { epoch = l.Epoch() })
		select {
		case <-c.running.Done():
			c.storeUsage(context.WithoutCancel(c.running), epoch)
			return
		case now := <-t.C:
			c.storeUsage(c.running, epoch)
			if today := usage.Date(now); today != cleaned && c.dropDays(c.running, now) == nil {
				cleaned = today
			}
			if month != nil {
				maps.Copy(month, c.usage.Recent())
			}
			c.usage.Forget(now)
		}
	}
}

func (c *Controller) storeUsage(ctx context.Context, epoch uint64) {
	ctx, cancel := context.WithTimeout(ctx, storeTime)
	defer cancel()
	b := c.bucket(wire.DaysBucket)
	days, done := c.usage.Changed()
	for _, date := range slices.Sorted(maps.Keys(days)) {
		day := days[date]
		day.Head, day.Epoch = wire.Now(), epoch
		err := stored.Replace(ctx, b, date, wire.EncodeAt(b.Name, date, day), func(there wire.Day) bool { return there.Epoch > epoch })
		if err != nil {
			c.log.Warn("the usage of accounts cannot be stored; it is tried again", "date", date, "error", err.Error())
			return
		}
		done(date)
	}
}

// nameRules migrates days that know cost rules by index only, before an edit moves the rules.
func (c *Controller) nameRules(ctx context.Context, rules usage.Rules) error {
	b := c.bucket(wire.DaysBucket)
	all, err := b.List(ctx, ">")
	for _, e := range all {
		if day, unreadable := stored.Decode[wire.Day](b, e); unreadable == nil && rules.Name(day.Usage) {
			if _, err := b.Update(ctx, e.Key, wire.EncodeAt(b.Name, e.Key, day), e.Seq); err != nil {
				return err
			}
		}
	}
	return err
}

// dropDays deletes what is older than usage.Days.
func (c *Controller) dropDays(ctx context.Context, now time.Time) error {
	ctx, cancel := context.WithTimeout(ctx, storeTime)
	defer cancel()
	b := c.bucket(wire.DaysBucket)
	all, err := b.List(ctx, ">")
	oldest := usage.Date(now.AddDate(0, 0, -usage.Days))
	for _, e := range all {
		if e.Key < oldest {
			err = errors.Join(err, b.DeleteAt(ctx, e.Key, e.Seq))
		}
	}
	return err
}

// showUsage hands the last days to the page and returns them. They are read from the store
// while month is nil.
func (c *Controller) showUsage(month map[string]wire.Day) map[string]wire.Day {
	now := time.Now()
	oldest := usage.Date(now.AddDate(0, 0, -usage.MonthDays))
	if month == nil {
		var err error
		if month, err = c.days(c.running, func(date string) bool { return date >= oldest }); err != nil {
			return nil
		}
	}
	maps.DeleteFunc(month, func(date string, _ wire.Day) bool { return date < oldest })
	days, doc := maps.Clone(month), c.usage.Document()
	c.page.setUsage(sync.OnceValue(func() []usage.Month { return usage.Months(now, days, doc) }))
	return month
}

// days are the wanted ones, with what is not stored yet.
func (c *Controller) days(ctx context.Context, wanted func(date string) bool) (map[string]wire.Day, error) {
	bucket := c.bucket(wire.DaysBucket)
	all, err := bucket.List(ctx, ">")
	if err != nil {
		return nil, err
	}
	days := map[string]wire.Day{}
	for _, e := range all {
		if !wanted(e.Key) {
			continue
		}
		day, err := c.day(ctx, bucket, e)
		if err != nil {
			return nil, err
		}
		days[e.Key] = wire.Day{Usage: day.Usage, Callers: day.Callers}
	}
	for date, recent := range c.usage.Recent() {
		if wanted(date) {
			days[date] = recent
		}
	}
	return days, nil
}

// Usage sums up what was used of accounts from one date to another.
func (b backend) Usage(ctx context.Context, by, from, to string) ([]usage.Row, error) {
	q := usage.Query{By: by, From: from, To: to, Now: time.Now()}
	days, err := b.days(ctx, q.Needs)
	if err != nil {
		return nil, foreseen(err)
	}
	return usage.Table(q, days, b.usage.Document()), nil
}
