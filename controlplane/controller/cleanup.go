package controller

import (
	"context"
	"errors"
	"time"

	"apiproxy.internal/controlplane/internal/usage"
	"apiproxy.internal/shared/wire"
)

// The first clean-up waits until the nodes have found the new leader.
const (
	firstCleanUp = 5 * time.Second
	cleanUpEvery = time.Hour
)

// keepClean calls cleanUp for as long as this controller leads.
func (c *Controller) keepClean() {
	for pause := firstCleanUp; ; {
		select {
		case <-c.running.Done():
			return
		case <-time.After(pause):
		}
		if pause == cleanUpEvery { // A start does not pay for it.
			c.addUpMonth(time.Now())
		}
		pause = cleanUpEvery
		if err := c.cleanUp(c.running, time.Now()); err != nil && c.running.Err() == nil {
			c.log.Warn("expired entries stay in the store; retrying in a minute", "error", err.Error())
			pause = time.Minute
		}
	}
}

// cleanUp removes the entries of the store that no leader needs any more.
func (c *Controller) cleanUp(ctx context.Context, now time.Time) error {
	doc := c.usage.Document()
	return errors.Join(
		c.broker.Bucket(wire.MembersBucket).Compact(ctx),
		c.store.DropDays(ctx, now),
		c.store.DropPeriods(ctx, now, doc),
		c.store.DropBreakers(ctx, now.Add(-cleanUpEvery), doc),
	)
}

// addUpMonth keeps the stored total of the month current while nobody asks for usage.
func (c *Controller) addUpMonth(now time.Time) {
	today := usage.Query{From: usage.Date(now), To: usage.Date(now), Now: now}
	if from, until := today.Earlier(c.usage.Document()); from < until {
		_, _ = c.store.Total(c.running, c.usage, from, until, now) // The next query does it otherwise.
	}
}
