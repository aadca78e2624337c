package node

import (
	"context"
	"time"

	"apiproxy.internal/dataplane/internal/admission"
	"apiproxy.internal/shared/config"
)

// readUsage asks providers what accounts have used, as often as the configuration says. In a
// cluster the leader names one node that does so.
func (n *Node) readUsage(ctx context.Context) {
	asked := make(map[string]time.Time) // by account
	limits := make(map[string]config.Units)
	t := time.NewTicker(time.Second)
	defer t.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case now := <-t.C:
			if n.cluster != nil && !n.cluster.member.AsksUsage(n.clock()) {
				continue
			}
			for _, u := range n.usages() {
				if now.Sub(asked[u.Name]) < time.Duration(u.Every) && limits[u.Name] == u.Limit() {
					continue
				}
				asked[u.Name], limits[u.Name] = now, u.Limit()
				if err := n.state.AskUsage(u); err != nil {
					n.log.Warn("cannot read an account's usage from the provider", "account", u.Name, "error", err.Error())
				}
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
