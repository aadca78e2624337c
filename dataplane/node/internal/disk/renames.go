package disk

import (
	"slices"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/quota/period"
)

// rateOwners describes a standalone node's buckets and rolling windows.
type rateOwners struct {
	owners []quota.Owner
	// areOwn is false while the owners are those of the process before.
	areOwn bool
}

// FollowRenames keeps what a standalone node has spent in the renames that the configurations alone do not show:
// those while the node was stopped, and those of an account together with the variable of its key. Call it while the
// snapshot of doc is published, with its SecretIDs.
func (u *Usage) FollowRenames(doc *config.Document, secretIDs map[string]string) {
	if u.totals == nil {
		return
	}
	owners := period.OwnersWithSecrets(doc, secretIDs)
	u.totals.Identify(owners)
	before := u.rates
	u.rates = rateOwners{owners: period.RateOwners(owners), areOwn: true}
	findMoves, carry := period.MovesBetween, u.State.ResumeRenamed
	if before.areOwn {
		findMoves, carry = period.MovesBySecret, u.State.CarryRenamed
	}
	windows := doc.Windows()
	for _, m := range findMoves(before.owners, u.rates.owners) {
		i := slices.IndexFunc(windows, func(w config.Window) bool { return w.Name == m.To.Window })
		carry(u.Clock(), m.From.Window, windows[i])
	}
}
