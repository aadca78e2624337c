package controller

import (
	"context"
	"time"

	"apiproxy.internal/controlplane/internal/leader"
	"apiproxy.internal/controlplane/internal/store"
	"apiproxy.internal/shared/period"
	"apiproxy.internal/shared/wire"
)

// flushTime bounds what a stop waits for the store and the nodes.
const flushTime = 2 * time.Second

// flushPeriods leaves the units that nobody has spent to the next leader: in the store or, if
// that has no majority any more, in a file for the next start.
func (c *Controller) flushPeriods(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, flushTime)
	defer cancel()
	c.backend.Drain(ctx)
	var credits map[string]period.Credit
	windows := false
	c.ask(func(l *leader.Leader, _ time.Time) { credits, windows = l.Credits(), l.HasPeriods() })
	if len(credits) == 0 {
		if windows {
			_ = c.store.MirrorPeriods(ctx) // the store has them
		}
		return nil
	}
	if err := store.SaveCredits(c.options.DataDir, credits); err != nil {
		c.log.Warn("up to 0.2 % of each period is lost: neither the store nor --data-dir can be written", "error", err.Error())
	}
	return nil
}

// flushLevels leaves the tokens of unused limits to the next leader.
func (c *Controller) flushLevels(ctx context.Context) error {
	var levels wire.Levels
	c.ask(func(l *leader.Leader, now time.Time) { levels = l.CloseUnusedLimits(now) })
	if len(levels.Tokens) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, flushTime/2)
	defer cancel()
	if err := c.store.WriteLevels(ctx, levels); err != nil {
		c.log.Info("the next leader's buckets begin empty: their tokens cannot be stored", "error", err.Error())
	}
	return nil
}

// syncPeriods copies the totals to the file, and tells the leader of others' credits.
func (c *Controller) syncPeriods(ctx context.Context) error {
	if c.options.several() {
		all, err := c.store.Periods(ctx)
		if err != nil {
			return err
		}
		c.ask(func(l *leader.Leader, now time.Time) {
			for window, found := range all {
				l.PeriodChanged(now, window, found)
			}
		})
	}
	return c.store.MirrorPeriods(ctx)
}
