package controller

import (
	"context"
	"maps"
	"sync"
	"time"

	"apiproxy.internal/controlplane/internal/leader"
	"apiproxy.internal/controlplane/internal/usage"
	"apiproxy.internal/shared/wire"
)

// usageEvery is how often the usage of accounts is stored.
const usageEvery = 5 * time.Second

// keepUsage stores the usage of accounts again and again, and at the end.
func (c *Controller) keepUsage(first usage.Rules) {
	if err := c.store.NameRules(c.running, first); err != nil && c.running.Err() == nil {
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
			c.store.WriteUsage(context.WithoutCancel(c.running), c.usage, epoch)
			return
		case now := <-t.C:
			c.store.WriteUsage(c.running, c.usage, epoch)
			if today := usage.Date(now); today != cleaned && c.store.DropDays(c.running, now) == nil {
				cleaned = today
			}
			if month != nil {
				maps.Copy(month, c.usage.Recent())
			}
			c.usage.Forget(now)
		}
	}
}

// showUsage hands the last days to the page and returns them. They are read from the store
// while month is nil.
func (c *Controller) showUsage(month map[string]wire.Day) map[string]wire.Day {
	now := time.Now()
	oldest := usage.Date(now.AddDate(0, 0, -usage.MonthDays))
	if month == nil {
		var err error
		if month, err = c.store.Days(c.running, c.usage, func(date string) bool { return date >= oldest }); err != nil {
			return nil
		}
	}
	maps.DeleteFunc(month, func(date string, _ wire.Day) bool { return date < oldest })
	days, doc := maps.Clone(month), c.usage.Document()
	c.page.setUsage(sync.OnceValue(func() []usage.Month { return usage.Months(now, days, doc) }), usage.SavingsToday(now, days, doc))
	return month
}
