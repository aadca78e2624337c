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

// assumeUseSinceBackup belongs after a leader's first configuration. Only the first leader on a copy finds the last
// write older than the restore, so the time is charged once.
func (l *Leader) assumeUseSinceBackup(now time.Time) {
	if l.backup == outlived { // This leader has begun again, and may have stored its assumption before.
		l.dropAssumedUse()
		return
	}
	last := l.restored.lastWrite()
	if !last.Before(l.restored.RestoredAt) {
		return
	}
	l.backup = assumed
	for name, found := range l.restored.Periods {
		if b := l.periods.book.Ledger(name); b != nil {
			b.AssumeUseSince(l.wall(now), last, found.Record)
		}
	}
}

// backupState says what a leader knows of the time between a backup and its restore.
type backupState uint8

const (
	noBackup backupState = iota
	assumed              // The ledgers have assumed the use of that time.
	outlived             // A node has run in that time.
)

// noticeSurvivor drops the assumption when a node reports that has followed an earlier leader.
func (l *Leader) noticeSurvivor(now time.Time, n *node, r *wire.Report) {
	if l.backup == assumed && r.Epoch != 0 && n.answered.IsZero() && now.Sub(l.began) < lost {
		l.backup = outlived
		l.dropAssumedUse()
	}
}

func (l *Leader) dropAssumedUse() {
	for _, name := range l.periods.book.Names() {
		l.periods.book.Ledger(name).DropAssumedUse()
	}
}
