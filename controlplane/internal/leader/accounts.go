package leader

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/quota/period"
	"apiproxy.internal/shared/wire"
)

// An edit can rename accounts and keys. Their usage and closures (suspensions) must follow them.
// l.closable has the names of all windows and keys in the current configuration.

// reportInventory records the hashes of a node's secrets, and its usage from when it was standalone (Imports).
func (l *Leader) reportInventory(now time.Time, n *node, r *wire.Report) {
	for _, reported := range r.Periods {
		// The node's total is from an earlier leader, and its Carried part may include the node's imports.
		if reported.Carried != 0 && r.Epoch != l.epoch {
			l.periods.rejoined[r.Node] = true
		}
	}
	before, inventory := n.inventory, r.Inventory
	if inventory == nil {
		return
	}
	n.inventory = inventory
	if l.Diverged(r.Node) {
		l.effects.Ahead(inventory.Revision) // The store has lost revisions.
		return
	}
	switch {
	case len(inventory.Imports) == 0:
	case l.periods.rejoined[r.Node]: // The node's total may include them, and they must not count twice.
		l.periods.book.Reimport(l.wall(now), inventory.Imports)
	default:
		l.periods.book.Import(l.wall(now), inventory.Imports)
	}
	if before == nil || before.Revision != inventory.Revision || !maps.Equal(before.Secrets, inventory.Secrets) {
		l.followAccounts(now, nil)
	}
}

// Diverged reports whether a node runs a revision that this leader's store never had.
func (l *Leader) Diverged(id string) bool {
	n := l.nodes[id]
	if n == nil {
		return false
	}
	return n.last.Revision > l.origin.Revision ||
		(n.inventory != nil && n.inventory.Revision == l.origin.Revision && !n.inventory.Published.Equal(l.origin.UpdatedAt))
}

// bindKeys ties commands that disable a key or a caller to its secret, so that a rename cannot enable it.
func (l *Leader) bindKeys(now time.Time) {
	l.bindCallers(now)
	secrets := map[string][]string{}
	ids := l.live()
	if len(ids) == 0 { // No node is live, so use the secrets that stopped nodes have reported.
		ids = slices.Collect(maps.Keys(l.nodes))
	}
	for _, id := range ids {
		if !l.hasCurrentInventory(id) {
			// The node's configuration is another or unknown, so its key names may mean other keys.
			continue
		}
		for key, secret := range l.nodes[id].inventory.Secrets {
			if l.closable[key] && !slices.Contains(secrets[key], secret) {
				secrets[key] = append(secrets[key], secret)
			}
		}
	}
	for _, key := range slices.Sorted(maps.Keys(secrets)) {
		slices.Sort(secrets[key])
		l.closures.Bind(now, key, secrets[key])
	}
}

// followAccounts moves closures and rate limits to the new names of accounts and keys. earlier is the
// previous document, or nil.
func (l *Leader) followAccounts(now time.Time, earlier *config.Document) {
	// names maps each closure's old name to its new one, which is empty for a replaced key.
	names, spent := map[string]string{}, map[string]int64{}
	// A command follows a key by its secret (bindKeys). One that is not bound yet has to move with the name.
	for from, to := range period.KeyMoves(earlier, l.doc) {
		if to != "" {
			to = wire.KeyClosure(path.Dir(to), path.Base(to))
		}
		names[wire.KeyClosure(path.Dir(from), path.Base(from))] = to
	}
	moves, former := period.Moves(earlier, l.doc), []config.Window(nil)
	if moves != nil {
		former = earlier.Windows()
	}
	for _, m := range moves {
		// The old name now means another window, so reports from nodes with an older revision must not count for
		// it.
		if l.closable[m.From.Window] {
			l.periods.reused[m.From.Window] = l.origin.Revision
		}
		names[m.From.Window] = m.To.Window
		names[wire.LimitStatement(m.From.Window)] = wire.LimitStatement(m.To.Window) // the cap that the provider has stated
		if m.From.Account != m.To.Account {
			names[wire.AccountClosure(m.From.Account)] = wire.AccountClosure(m.To.Account)
		}
		switch b := l.limits[m.From.Window]; {
		case b == nil || m.To.Period: // Only rates have a ledger here. The totals of periods are in l.periods.book.
		case !l.closable[m.From.Window] && isRename(m, moves, former): // The new ledger inherits the shares; see ledger/rename.go.
			l.renamed[m.From.Window] = l.origin.Revision
			l.limits[m.To.Window].Succeed(l.clock(now), b)
		default: // Windows are merged or swapped, so only their spent tokens move.
			spent[m.To.Window] += b.Spent(l.clock(now))
		}
	}
	for name, tokens := range spent {
		l.limits[name].Spend(l.clock(now), tokens)
	}
	l.followSecrets(now)
	lastDecision := l.closures.Decided()
	l.closures.Rename(now, names)
	l.bindKeys(now)
	if l.closures.Decided() != lastDecision {
		l.storeClosures(now)
	}
}

// isRename reports whether a window moves to a name that no other window has or had.
func isRename(m period.Move, all []period.Move, former []config.Window) bool {
	return !slices.ContainsFunc(all, func(x period.Move) bool { return x.To.Window == m.To.Window && x.From.Window != m.From.Window }) &&
		!slices.ContainsFunc(former, func(w config.Window) bool { return w.Name == m.To.Window })
}

// adviseAccounts warns of two things that an edit would lose, as when it renames an account: the total of a period
// that would begin at 0 again, and a breaker that an operator holds open.
func (l *Leader) adviseAccounts(doc *config.Document) (all []config.Problem) {
	for _, g := range l.periods.book.Gaps(l.wall(l.ticked), doc) {
		if config.IsBudget(g.To.Window) {
			name := strings.Split(g.To.Window, "/")[1:]
			all = append(all, config.Problem{
				Path: "callers." + name[0], Message: g.Message(),
				Remedy: fmt.Sprintf("if it is the same budget, carry the total over: apiproxy budgets used %s/%s %s %s", name[0], name[1], name[2], g.Used),
			})
			continue
		}
		provider, label := accountLabel(doc, g.To.Account)
		all = append(all, config.Problem{
			Path: "providers." + provider, Message: g.Message(),
			Remedy: fmt.Sprintf("if it is the same quota, carry the total over: apiproxy accounts used %s/%s %s %s", provider, label, path.Base(g.To.Window), g.Used),
		})
	}
	breakers := l.Breakers(l.ticked)
	for _, u := range doc.Upstreams() {
		delete(breakers, u.Name)
	}
	for _, name := range slices.Sorted(maps.Keys(breakers)) {
		if breakers[name].Forced != nil {
			all = append(all, config.Problem{
				Path: "providers", Message: "the breaker of " + name + " is held open, and the hold applies to that name only",
				Remedy: "if it was renamed, hold it again: apiproxy breaker trip NAME",
			})
		}
	}
	return all
}

// accountLabel returns an account's name in the API.
func accountLabel(doc *config.Document, name string) (provider, label string) {
	for _, provider := range slices.Sorted(maps.Keys(doc.Providers)) {
		for _, a := range doc.ProviderAccounts(provider) {
			if a.Name == name {
				return provider, a.Label
			}
		}
	}
	return "", ""
}
