package controller

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"time"

	"apiproxy.internal/controlplane/internal/leader"
	"apiproxy.internal/controlplane/internal/store/stored"
	"apiproxy.internal/shared/durable"
	"apiproxy.internal/shared/period"
	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/wire"
)

const (
	// flushTime bounds what a stop waits for the store and the nodes.
	flushTime     = 2 * time.Second
	creditsFormat = 1
)

func (p *process) creditsPath() string { return filepath.Join(p.options.DataDir, "credits.json") }

// flushPeriods leaves the units that nobody has spent to the next leader: in the store or, if
// that has no majority any more, in a file for the next start.
func (c *Controller) flushPeriods(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, flushTime)
	defer cancel()
	c.ask((*leader.Leader).Stop)
	c.await(ctx, (*leader.Leader).Flushed)
	var credits map[string]period.Credit
	windows := false
	c.ask(func(l *leader.Leader, _ time.Time) { credits, windows = l.Credits(), l.HasPeriods() })
	if len(credits) == 0 {
		if windows {
			_ = c.store.MirrorPeriods(ctx) // the store has them
		}
		return nil
	}
	text, err := durable.Marshal(credits, creditsFormat)
	if err == nil {
		err = durable.Write(c.creditsPath(), text, 0o640)
	}
	if err != nil {
		c.log.Warn("up to 0.2 % of each period is lost: neither the store nor --data-dir can be written", "error", err.Error())
	}
	return nil
}

// returnCredits stores what flushPeriods has left in the file. Repeating it does no harm.
func (c *Controller) returnCredits(ctx context.Context) error {
	var credits map[string]period.Credit
	if err := durable.Read(c.creditsPath(), &credits, creditsFormat); errors.Is(err, durable.ErrNewerFormat) {
		return err
	}
	b := stored.Bucket{Bucket: c.broker.Bucket(wire.PeriodsBucket), Name: wire.PeriodsBucket, Named: true}
	for window, credit := range credits {
		entries, err := b.History(ctx, window)
		if err != nil {
			return err
		}
		history := make([]quota.PeriodRecord, len(entries))
		for i, e := range entries {
			m, _ := stored.Decode[wire.Period](b, e) // one that cannot be read voids the credit
			history[i] = m.PeriodRecord
		}
		if r, ok := credit.Apply(history); ok {
			value := wire.EncodeAt(b.Name, window, wire.Period{Head: wire.Now(), PeriodRecord: r})
			if _, err := b.Update(ctx, window, value, entries[len(entries)-1].Seq); err != nil {
				return err
			}
		}
	}
	_ = os.Remove(c.creditsPath())
	return nil
}

// syncPeriods copies the totals to the file, and tells the leader of others' credits.
func (c *Controller) syncPeriods(ctx context.Context) error {
	if c.options.several() {
		all, err := c.storedPeriods(ctx)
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
