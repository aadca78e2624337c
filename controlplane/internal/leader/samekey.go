package leader

import (
	"maps"
	"slices"
	"time"

	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/quota/period"
)

// knownSecrets is what followSecrets has applied last.
type knownSecrets struct {
	revision uint64
	ids      map[string]string
	// rateOwners has the buckets and rolling windows that have a secret.
	rateOwners []quota.Owner
}

// followSecrets keeps what an account has spent if an edit has renamed it together with the variable of its key. It
// needs a node that runs the revision in force, because only nodes can tell that the key is the same.
func (l *Leader) followSecrets(now time.Time) {
	live := l.live()
	i := slices.IndexFunc(live, l.hasCurrentInventory)
	if i < 0 {
		return
	}
	ids, before := l.nodes[live[i]].inventory.Secrets, l.secrets
	if before.revision == l.origin.Revision && maps.Equal(before.ids, ids) {
		return // Each node reports them, and thousands of budgets take a while.
	}
	owners := period.OwnersWithSecrets(l.doc, ids)
	if l.periods.book.Identify(l.wall(now), owners) {
		l.periods.listActive()
	}
	rates := period.RateOwners(owners)
	for _, m := range period.MovesBySecret(before.rateOwners, rates) {
		if from := l.limits[m.From.Window]; from != nil {
			l.limits[m.To.Window].Spend(l.clock(now), from.Spent(l.clock(now)))
		}
	}
	l.secrets = knownSecrets{l.origin.Revision, ids, slices.DeleteFunc(rates, func(o quota.Owner) bool { return o.Secrets == nil })}
}
