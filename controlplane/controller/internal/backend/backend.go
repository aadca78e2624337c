package backend

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"apiproxy.internal/controlplane/internal/events"
	"apiproxy.internal/controlplane/internal/httpapi"
	"apiproxy.internal/controlplane/internal/kv"
	"apiproxy.internal/controlplane/internal/leader"
	"apiproxy.internal/controlplane/internal/metrics"
	"apiproxy.internal/controlplane/internal/store/configstore"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/status"
)

// Nodes are the nodes and their shares.
func (b *Backend) Nodes() (all []httpapi.Node) {
	b.ask(func(l *leader.Leader, now time.Time) {
		shares := l.Shares(now)
		for _, n := range l.Status(now).Nodes {
			node := httpapi.Node{Node: n, Shares: map[string]status.Share{}}
			for name, s := range shares[n.ID] {
				node.Shares[strings.TrimPrefix(name, config.ProviderLimit(""))] = s
			}
			all = append(all, node)
		}
	})
	return all
}

// Breakers are the breakers of all providers.
func (b *Backend) Breakers() (all map[string]status.Breaker) {
	b.ask(func(l *leader.Leader, now time.Time) { all = l.Breakers(now) })
	return all
}

// Ready is nil if the controller can do its work.
func (b *Backend) Ready() error {
	if !b.Broker.Connected() {
		return errors.New("there is no connection to NATS")
	}
	if reason := b.Trouble(); reason != nil {
		return errors.New(*reason)
	}
	return nil
}

// Subscribe delivers events.
func (b *Backend) Subscribe(after uint64) (<-chan events.Event, func()) {
	return b.Hub.Subscribe(after)
}

// Gauges is what a scrape finds.
func (b *Backend) Gauges() (s metrics.State) {
	writable := b.Trouble() == nil && b.Broker.DiskError() == nil
	stores := map[string]int{}
	if all := b.Stores(); all != nil {
		for _, one := range *all {
			stores[one.State]++
		}
	}
	b.ask(func(l *leader.Leader, now time.Time) {
		s = metrics.State{Leader: true, Writable: writable, Stores: stores, Epoch: l.Epoch(), Revision: l.Revision(), PendingNodes: l.Behind(),
			Nodes: map[string]int{}, Breakers: map[string]string{}, Limits: map[string]metrics.Limit{}}
		doc := l.Status(now)
		s.Withheld = doc.WithheldByNode()
		for _, n := range doc.Nodes {
			if n.Left {
				n.State = metrics.NodeLeft
			} else {
				s.Members = append(s.Members, metrics.Member{ID: n.ID, State: n.State, Revision: n.Revision})
			}
			s.Nodes[n.State]++
		}
		for name, p := range doc.Providers {
			s.Breakers[name] = p.State
			for i := range p.Accounts {
				a := &p.Accounts[i]
				if a.Breaker != nil {
					s.Breakers[name+"/"+a.Name] = a.Breaker.State
				}
				s.Windows = append(s.Windows, quotas(l, now, name, a)...)
				for _, k := range a.Keys {
					s.Keys = append(s.Keys, metrics.Key{Provider: name, Account: a.Name, Key: k.Name, State: k.State})
				}
			}
		}
		for _, l := range doc.AllLimits() {
			if l.Limit != doc.Limits.PerIP { // each address has its own
				s.Limits[l.Name] = metrics.Limit{Utilisation: l.Utilisation, Overshoot: l.OvershootBound}
			}
		}
	})
	return s
}

// quotas are the windows of an account.
func quotas(l *leader.Leader, now time.Time, provider string, a *status.Account) (all []metrics.Window) {
	until := func(t *time.Time) *float64 {
		if t == nil {
			return nil
		}
		return new(max(t.Sub(now).Seconds(), 0))
	}
	for _, w := range a.Windows {
		all = append(all, metrics.Window{
			Spent: w.Spent, Utilisation: l.Utilisation(now, provider, a.Name, w.Name),
			Provider: provider, Account: a.Name, Window: w.Name,
			Limit: w.Limit, Used: w.Used, Foreign: w.Foreign, Unaccounted: w.Unaccounted, ResetsIn: until(w.ResetsAt), Forecast: until(w.Forecast), Closed: w.Closed != nil,
		})
	}
	return all
}

// foreseen words the errors of the store as the API knows them.
func foreseen(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, httpapi.ErrUnavailable):
		return err // The leadership check has already translated it.
	case errors.Is(err, configstore.ErrFull):
		return fmt.Errorf("%w: %w", httpapi.ErrFull, err)
	case errors.Is(err, kv.ErrTooLarge):
		return fmt.Errorf("%w: %w", httpapi.ErrTooLarge, err)
	case errors.Is(err, configstore.ErrUnknown):
		return fmt.Errorf("%w: %w", httpapi.ErrUncertain, err)
	case errors.Is(err, kv.ErrUnavailable), errors.Is(err, configstore.ErrNone):
		return fmt.Errorf("%w: %w", httpapi.ErrUnavailable, err)
	case errors.Is(err, configstore.ErrNoRevision):
		return fmt.Errorf("%w: %w", httpapi.ErrUnknown, err)
	}
	return err
}

// ForAPI translates an error of the store for a route that the controller serves itself.
func ForAPI(err error) error { return foreseen(err) }
