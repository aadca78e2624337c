package controller

import (
	"context"
	"errors"
	"time"

	"apiproxy.internal/controlplane/internal/kv"
	"apiproxy.internal/controlplane/internal/leader"
	"apiproxy.internal/controlplane/internal/store/stored"
	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/wire"
)

// storedPeriods is what was reserved of totals, by window. Where a record cannot be used,
// the one before it counts: the nodes know what was reserved since.
func (c *Controller) storedPeriods(ctx context.Context) (map[string]leader.StoredPeriod, error) {
	b := c.bucket(wire.PeriodsBucket)
	entries, err := b.List(ctx, ">")
	if err != nil {
		return nil, err
	}
	all := make(map[string]leader.StoredPeriod, len(entries))
	for _, e := range entries {
		m, err := stored.Decode[wire.Period](b, e)
		if err != nil {
			c.tellDamage(b.Name, e.Key, err, "the record that was there before, and what the nodes know")
			if m, _, err = stored.Before(ctx, b, e.Key, stored.Decode[wire.Period]); err != nil {
				return nil, err
			}
		}
		all[e.Key] = leader.StoredPeriod{Record: m.PeriodRecord, Seq: e.Seq}
	}
	return all, nil
}

// storePeriod writes a record in place of the one at a sequence, and returns what the
// store has then: it asks until it knows, or ctx ends.
func storePeriod(ctx context.Context, b stored.Bucket, window string, r quota.PeriodRecord, seq uint64) (leader.StoredPeriod, error) {
	value := wire.EncodeAt(b.Name, window, wire.Period{Head: wire.Now(), PeriodRecord: r})
	next, err := within(ctx, func(ctx context.Context) (uint64, error) { return b.Update(ctx, window, value, seq) })
	if err == nil {
		return leader.StoredPeriod{Record: r, Seq: next}, nil
	}
	for {
		if !errors.Is(err, kv.ErrConflict) { // the disk is full, or the store is away
			select {
			case <-ctx.Done():
				return leader.StoredPeriod{}, ctx.Err()
			case <-time.After(storeAgain):
			}
		}
		var e kv.Entry
		e, err = within(ctx, func(ctx context.Context) (kv.Entry, error) { return b.Get(ctx, window) })
		if errors.Is(err, kv.ErrNotFound) {
			return leader.StoredPeriod{}, nil
		}
		if err == nil {
			m, _ := stored.Decode[wire.Period](b, e) // what cannot be read counts for nothing, and is replaced
			return leader.StoredPeriod{Record: m.PeriodRecord, Seq: e.Seq}, nil
		}
	}
}

// storeAgain is after what time the store is asked again that could not write or did not
// answer.
const storeAgain = 100 * time.Millisecond

// within bounds one call of the store.
func within[T any](ctx context.Context, call func(context.Context) (T, error)) (T, error) {
	ctx, cancel := context.WithTimeout(ctx, storeTime)
	defer cancel()
	return call(ctx)
}
