package controller

import (
	"context"
	"errors"
	"time"

	"apiproxy.internal/controlplane/internal/usage"
	"apiproxy.internal/shared/wire"
)

const (
	firstCleanUp = 5 * time.Second // By then the nodes have found the new leader.
	cleanUpEvery = time.Hour
)

// keepClean cleans the store and updates the month's total, for as long as this controller leads.
func (c *Controller) keepClean() {
	began := time.Now()
	for pause := firstCleanUp; ; {
		select {
		case <-c.running.Done():
			return
		case <-time.After(pause):
		}
		// Adding up may read every day of the month, which is too expensive for a start or a retry.
		if pause == cleanUpEvery {
			c.addUpMonth(time.Now())
		}
		pause = cleanUpEvery
		if err := c.cleanUp(c.running, began, time.Now()); err != nil && c.running.Err() == nil {
			c.log.Warn("expired entries stay in the store; retrying in a minute", "error", err.Error())
			pause = time.Minute
		}
	}
}

// cleanUp removes the entries of the store that no leader needs any more. In the first hour of its
// lead it ignores dates, because a machine may start with a wrong one.
func (c *Controller) cleanUp(ctx context.Context, began, now time.Time) error {
	err := c.broker.Bucket(wire.MembersBucket).Compact(ctx)
	if now.Sub(began) < cleanUpEvery {
		return err
	}
	doc := c.usage.Document()
	return errors.Join(
		err,
		c.store.DropDays(ctx, now),
		c.store.DropPeriods(ctx, now, doc),
		c.store.DropBreakers(ctx, now.Add(-cleanUpEvery), doc),
	)
}

// addUpMonth keeps the stored total of the month current, so that a forecast reads few days even
// if nobody has requested usage for weeks.
func (c *Controller) addUpMonth(now time.Time) {
	today := usage.Query{From: usage.Date(now), To: usage.Date(now), Now: now}
	if from, until := today.Earlier(c.usage.Document()); from < until {
		// Total stores its result. If it fails, the next query adds up the missing days.
		_, _ = c.store.Total(c.running, c.usage, from, until, now)
	}
}
