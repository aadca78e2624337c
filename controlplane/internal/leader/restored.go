package leader

import (
	"time"

	"apiproxy.internal/shared/wire"
)

// The totals of a restored backup lack what was spent since. This file has the ledgers assume an amount for that,
// unless nodes have run in the meantime and report the real totals.

// lastWrite is when an earlier leader last stored a total or a change of a node, such as its goodbye.
func (r *Restored) lastWrite() (last time.Time) {
	for _, p := range r.Periods {
		if p.WrittenAt.After(last) {
			last = p.WrittenAt
		}
	}
	for _, m := range r.Members {
		if m.Time.After(last) {
			last = m.Time
		}
	}
	return last
}

// isBackup reports whether the store is from a backup. Only the first leader on a copy finds the last write older than
// the restore, so the time between them is charged once.
func (r *Restored) isBackup() bool {
	return !r.RestoredAt.IsZero() && r.lastWrite().Before(r.RestoredAt)
}

// backupState is what a leader knows of the time between a backup and its restore.
type backupState struct {
	isRestored bool
	// lastWrite is that of the backup. A leader that begins again finds its own writes in the store.
	lastWrite time.Time
	noticedAt time.Time
	// reported has the windows whose total a node has followed through that time.
	reported map[string]bool
}

// with returns the state for a leader that begins, or begins again, on what r has. The
// assumption is stored well within a minute, and must not be made again after that.
func (s backupState) with(now time.Time, r *Restored) backupState {
	switch {
	case !s.isRestored && r.isBackup():
		return backupState{isRestored: true, lastWrite: r.lastWrite(), noticedAt: now, reported: map[string]bool{}}
	case now.Sub(s.noticedAt) > time.Minute:
		return backupState{}
	}
	return s
}

// assumeUseSinceBackup belongs after a leader's first configuration.
func (l *Leader) assumeUseSinceBackup(now time.Time) {
	if !l.backup.isRestored {
		return
	}
	for name, found := range l.restored.Periods {
		switch b := l.periods.book.Ledger(name); {
		case b == nil:
		case l.backup.reported[name]: // This leader has begun again, and may have stored its assumption before.
			b.DropAssumedUse()
		case !found.WrittenAt.After(l.backup.lastWrite):
			b.AssumeUseSince(l.wall(now), l.backup.lastWrite, found.Record)
		}
	}
}

// noticeSurvivor applies the first report of a node that has followed an earlier leader. It drops the assumption for
// each window that the node was using, even if the total is that of the backup. Of other windows, such as an idle
// budget, the node may know nothing, because a node that has been replaced since may have spent them.
func (l *Leader) noticeSurvivor(now time.Time, n *node, r *wire.Report) {
	if !l.backup.isRestored || r.Epoch == 0 || !n.answered.IsZero() || now.Sub(l.began) >= lost {
		return
	}
	for name, said := range r.Periods {
		if b := l.periods.book.Ledger(name); b != nil && said.Number != 0 && !said.Idle {
			l.backup.reported[name] = true
			b.DropAssumedUse()
		}
	}
}
