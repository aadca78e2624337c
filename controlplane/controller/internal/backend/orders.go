package backend

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"apiproxy.internal/controlplane/internal/httpapi"
	"apiproxy.internal/controlplane/internal/kv"
	"apiproxy.internal/controlplane/internal/leader"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/status"
	"apiproxy.internal/shared/wire"
)

// ConfirmDeath takes an operator's word that a node is dead, and returns the node's state.
func (b *Backend) ConfirmDeath(_ context.Context, node, _, _ string) (state string, err error) {
	err = b.leading(func() (err error) {
		b.ask(func(l *leader.Leader, now time.Time) {
			err = l.Confirm(now, node)
			state = l.NodeState(node)
		})
		return err
	})
	switch {
	case errors.Is(err, httpapi.ErrDeposed), errors.Is(err, httpapi.ErrUnavailable), errors.Is(err, httpapi.ErrUncertain):
		return "", err
	case errors.Is(err, leader.ErrUnknownNode):
		return "", fmt.Errorf("%w: no node has the id %q", httpapi.ErrUnknown, node)
	case err != nil:
		return "", fmt.Errorf("%w: %w", httpapi.ErrConflict, err)
	}
	return state, nil
}

// ForgetRestored takes an operator's word that all listed nodes are those of a backup.
func (b *Backend) ForgetRestored(context.Context) (ids []string, err error) {
	err = b.leading(func() (err error) {
		b.ask(func(l *leader.Leader, now time.Time) { ids, err = l.ForgetRestored(now) })
		return err
	})
	if errors.Is(err, leader.ErrAlive) {
		return nil, fmt.Errorf("%w: a node is reporting, or was until a moment ago; use this command only on a restored controller, before any node starts; if no node runs, try again in a few seconds", httpapi.ErrConflict)
	}
	return ids, err
}

// Trip holds a breaker open.
func (b *Backend) Trip(ctx context.Context, provider string, ttl time.Duration, author, reason string) (status.Breaker, error) {
	hold := wire.Hold{State: wire.BreakerOpen, Author: author, Reason: reason}
	if ttl > 0 {
		hold.Until = time.Now().Add(ttl).UTC().Round(0)
	}
	return b.order(provider, leader.Order{Do: leader.Trip, Until: hold.Until, Author: author, Reason: reason},
		func() error { return b.Store.SetHold(ctx, provider, hold) })
}

// Reset closes a breaker.
func (b *Backend) Reset(ctx context.Context, provider, author, reason string) (status.Breaker, error) {
	return b.order(provider, leader.Order{Do: leader.Reset, Author: author, Reason: reason},
		func() error { return b.Store.DropHold(ctx, provider) })
}

// Auto ends the hold on a breaker.
func (b *Backend) Auto(ctx context.Context, provider, author, reason string) (status.Breaker, error) {
	return b.order(provider, leader.Order{Do: leader.Auto, Author: author, Reason: reason},
		func() error { return b.Store.DropHold(ctx, provider) })
}

// order stores what an order must leave behind, then carries it out.
func (b *Backend) order(provider string, o leader.Order, store func() error) (out status.Breaker, err error) {
	b.orders.Lock()
	defer b.orders.Unlock()
	all := b.Breakers()
	if _, known := all[provider]; !known {
		if meant := config.Nearest(provider, slices.Sorted(maps.Keys(all))); meant != "" {
			return out, fmt.Errorf("%w: no provider is named %q; did you mean %s?", httpapi.ErrUnknown, provider, meant)
		}
		return out, fmt.Errorf("%w: no provider is named %q", httpapi.ErrUnknown, provider)
	}
	return out, b.leading(func() error {
		if err := store(); err != nil {
			return foreseen(err)
		}
		b.ask(func(l *leader.Leader, now time.Time) {
			l.Order(now, provider, o)
			out = l.Breakers(now)[provider]
		})
		return nil
	})
}

// Purge stores a purge and tells the nodes of it.
func (b *Backend) Purge(ctx context.Context, p httpapi.Purge, author, reason string) (id string, err error) {
	b.orders.Lock()
	defer b.orders.Unlock()
	err = b.leading(func() error {
		list, err := b.Store.AddPurge(ctx, wire.Purge{Provider: p.Provider, Prefix: p.Prefix, Exact: p.Exact, Author: author, Reason: reason})
		if err != nil {
			return foreseen(err)
		}
		id = list[len(list)-1].ID
		b.ask(func(l *leader.Leader, now time.Time) { l.Purge(now, list) })
		return nil
	})
	if err != nil {
		b.Metrics.Purges.WithLabelValues("failed").Inc()
	}
	return id, err
}

// Purged waits until all nodes that are heard have done a purge.
func (b *Backend) Purged(ctx context.Context, id string) (p httpapi.Purged) {
	entries := map[string]int{} // nodes tell it for a while only
	b.await(ctx, func(l *leader.Leader, now time.Time) (done bool) {
		p, done = httpapi.Purged{}, true
		for _, n := range l.Purging(now, id) {
			if !n.Done {
				done = done && n.Gone
				p.Pending = append(p.Pending, httpapi.Pending{ID: n.Node, Reason: n.Pending})
				continue
			}
			if _, known := entries[n.Node]; !known {
				entries[n.Node] = n.Entries
			}
			p.Done = append(p.Done, httpapi.PurgedNode{ID: n.Node, Entries: entries[n.Node]})
		}
		return done
	})
	result := "acknowledged"
	if len(p.Pending) > 0 {
		result = "incomplete"
	}
	b.Metrics.Purges.WithLabelValues(result).Inc()
	return p
}

// leading does what an operator has ordered, if this controller surely leads before and
// after it: what is stored while another one leads, that one may never read.
func (b *Backend) leading(do func() error) error {
	if err := b.Confirm(b.Running); errors.Is(err, kv.ErrConflict) {
		return httpapi.ErrDeposed
	} else if err != nil {
		return foreseen(err)
	}
	if err := do(); err != nil {
		return err
	}
	if err := b.Confirm(b.Running); err != nil {
		return fmt.Errorf("%w: another controller may have become the leader", httpapi.ErrUncertain)
	}
	return nil
}
