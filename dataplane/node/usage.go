package node

import (
	"context"
	"maps"
	"time"

	"apiproxy.internal/dataplane/internal/admission"
	"apiproxy.internal/shared/config"
)

// probeDelivery is how long a probe's count may take to reach the leader. If the node loses the leader
// within that time, the count may be lost too, so the probe is repeated.
const probeDelivery = 5 * time.Second

// usageProbe is the last probe of an account.
type usageProbe struct {
	began, ended time.Time
	limit        config.Units // It is the window's limit at that time.
}

// readUsage asks providers what accounts have used, as often as the configuration says. In a
// cluster the leader names one node that does so.
func (n *Node) readUsage(ctx context.Context) {
	probes := make(map[string]usageProbe) // by account
	t := time.NewTicker(time.Second)
	defer t.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case now := <-t.C:
			if n.cluster != nil && !n.cluster.member.AsksUsage(n.clock()) {
				maps.DeleteFunc(probes, func(_ string, p usageProbe) bool { return now.Sub(p.ended) < probeDelivery })
				continue
			}
			for _, u := range n.usages() {
				last := probes[u.Name]
				isDue := now.Sub(last.began) >= time.Duration(u.Every) || last.limit != u.Limit()
				if !isDue || !u.IsReady(n.clock()) {
					continue
				}
				if err := n.state.AskUsage(u); err != nil {
					n.log.Warn("cannot read an account's usage from the provider", "account", u.Name, "error", err.Error())
				}
				probes[u.Name] = usageProbe{began: now, ended: time.Now(), limit: u.Limit()}
			}
		}
	}
}

// usages are those of all accounts, one for each that several providers share.
func (n *Node) usages() (all []*admission.Usage) {
	current := n.current.Load()
	if current == nil {
		return nil
	}
	known := make(map[string]bool)
	for _, plan := range current.Plans {
		for _, a := range plan.Accounts {
			if a.Usage != nil && !known[a.Usage.Name] {
				known[a.Usage.Name] = true
				all = append(all, a.Usage)
			}
		}
	}
	return all
}
