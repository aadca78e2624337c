package controller

import (
	"context"
	"errors"
	"fmt"
	"time"

	"apiproxy.internal/controlplane/internal/events"
	"apiproxy.internal/controlplane/internal/kv"
	"apiproxy.internal/controlplane/internal/store/configstore"
	"apiproxy.internal/controlplane/internal/store/stored"
	"apiproxy.internal/shared/status"
	"apiproxy.internal/shared/wire"
)

// bucket is one of NATS's, with what is known of its values.
func (c *Controller) bucket(name string) stored.Bucket {
	return stored.Bucket{Bucket: c.broker.Bucket(name), Name: name, Named: c.store.Named()}
}

// storedBreakers are the entries of the breakers, by provider. One that cannot be used
// is left out: the nodes remember the newest entry, and the leader writes that again.
func (c *Controller) storedBreakers(ctx context.Context) (map[string]wire.BreakerEntry, error) {
	b := c.bucket(wire.BreakerBucket)
	entries, err := b.List(ctx, ">")
	if err != nil {
		return nil, err
	}
	all := make(map[string]wire.BreakerEntry, len(entries))
	for _, e := range entries {
		m, err := stored.Decode[wire.BreakerEntry](b, e)
		if err != nil {
			c.tellDamage(b.Name, e.Key, err, "what the nodes know of this breaker")
			continue
		}
		all[e.Key] = m
	}
	return all, nil
}

// storedMembers is the list of members. Where an entry cannot be used, the one before
// it is put back. If there is none, somebody who is not known any more may hold a
// share: then the node counts as one that was heard a moment ago.
func (c *Controller) storedMembers(ctx context.Context) (all []wire.Member, err error) {
	b := c.bucket(wire.MembersBucket)
	entries, err := b.List(ctx, ">")
	if err != nil {
		return nil, err
	}
	since, err := c.boundsSince(ctx)
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		m, err := member(b, e)
		if errors.Is(err, wire.ErrVersion) {
			return nil, fmt.Errorf("the member %s: %w", e.Key, err)
		}
		if err != nil {
			if m, err = c.restoreMember(ctx, b, e, err); err != nil {
				return nil, err
			}
		}
		if since == 0 || m.Epoch < since {
			m.Bounds = nil
		}
		all = append(all, m)
	}
	return all, nil
}

// boundsSince is wire.Epoch.BoundsSince; 0 = no stored bounds can be trusted.
func (c *Controller) boundsSince(ctx context.Context) (uint64, error) {
	b := c.bucket(wire.ConfigBucket)
	e, err := b.Get(ctx, wire.EpochKey)
	if errors.Is(err, kv.ErrNotFound) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	if m, damage := stored.Decode[wire.Epoch](b, e); damage == nil {
		return m.BoundsSince, nil
	}
	return 0, nil // configstore reports the damage
}

// member reads the entry of a node.
func member(b stored.Bucket, e kv.Entry) (wire.Member, error) {
	m, err := stored.Decode[wire.Member](b, e)
	if err == nil && (m.Node != e.Key || m.Incarnation == "") {
		err = fmt.Errorf("it is about %.100q in incarnation %.100q", m.Node, m.Incarnation)
	}
	if err == nil && m.Bounds != nil && !m.Bounds.Possible() {
		err = errors.New("its bounds are out of range")
	}
	return m, err
}

// restoreMember puts a node's entry back in the place of one that cannot be used.
func (c *Controller) restoreMember(ctx context.Context, b stored.Bucket, e kv.Entry, problem error) (wire.Member, error) {
	m, ok, err := stored.Before(ctx, b, e.Key, member)
	if err != nil {
		return m, err
	}
	m.Bounds = m.Bounds.Outdated()
	instead := "the entry that was there before"
	if !ok {
		instead = "the node may hold a share of the limits, until it is heard or its lease ends"
		m = wire.Member{Head: wire.Now(), Node: e.Key, Incarnation: unknownIncarnation, State: status.Live, Time: time.Now().UTC().Round(0)}
	}
	c.tellDamage(b.Name, e.Key, problem, instead)
	_, err = b.Update(ctx, e.Key, wire.EncodeAt(b.Name, e.Key, m), e.Seq)
	return m, err
}

// unknownIncarnation is that of a node whose entry is lost. No process has it.
const unknownIncarnation = "unknown"

// another reports whether the value of the key of the leadership is another
// controller's. It may be this one's, of a renewal that was not answered.
func (c *Controller) another(value []byte) bool {
	m, err := wire.DecodeAt[wire.Leader](wire.ControlBucket, wire.LeaderKey, value)
	switch {
	case errors.Is(err, wire.ErrVersion):
		return true
	case (err == nil || errors.Is(err, wire.ErrUnnamed)) && m.Incarnation != "":
		return m.Incarnation != c.incarnation
	}
	c.tellDamage(wire.ControlBucket, wire.LeaderKey, err, "this controller leads on")
	return false
}

// damaged tells of an entry of the configuration's bucket that cannot be used, and
// repairs the configuration itself.
func (c *Controller) damaged(d configstore.Damage) {
	c.announceDamage(wire.ConfigBucket, d.Key, d.Problem, d.Instead)
	if d.Key == wire.ConfigKey && c.loop.Load() != nil {
		c.begin(func() { c.repair(c.store.Reconcile) })
	}
}

// tellDamage tells operators of an entry that cannot be used.
func (c *Controller) tellDamage(bucket, key string, problem error, instead string) {
	c.log.Error("an entry of the store cannot be used", "bucket", bucket, "key", key, "problem", fmt.Sprint(problem), "used_instead", instead)
	c.announceDamage(bucket, key, problem, instead)
}

func (c *Controller) announceDamage(bucket, key string, problem error, instead string) {
	c.metrics.Events.WithLabelValues(events.StoreDamaged).Inc()
	c.hub.Publish(events.StoreDamaged, events.StoreDamagedData{Time: time.Now().UTC(), Bucket: bucket, Key: key, Problem: fmt.Sprint(problem), Instead: instead})
}
