package leader

import (
	"time"

	"apiproxy.internal/shared/quota/period"
)

// followSecrets keeps what an account has spent if an edit has renamed it together with the variable of its key. It
// needs a node that runs the revision in force, because only nodes can tell that the key is the same.
func (l *Leader) followSecrets(now time.Time) {
	for _, id := range l.live() {
		if !l.hasCurrentInventory(id) {
			continue
		}
		owners := period.OwnersWithSecrets(l.doc, l.nodes[id].inventory.Secrets)
		if l.periods.book.Identify(l.wall(now), owners) {
			l.periods.listActive()
		}
		rates := period.RateOwners(owners)
		for _, m := range period.MovesBySecret(l.rateOwners, rates) {
			if from := l.limits[m.From.Window]; from != nil {
				l.limits[m.To.Window].Spend(l.clock(now), from.Spent(l.clock(now)))
			}
		}
		l.rateOwners = rates
		return
	}
}
