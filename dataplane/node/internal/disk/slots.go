package disk

import (
	"slices"
	"time"

	"apiproxy.internal/dataplane/internal/datadir"
	"apiproxy.internal/dataplane/internal/snapshot"
	"apiproxy.internal/shared/config"
)

// resumeSlots comes before the first configuration.
func (u *Usage) resumeSlots() {
	saved, found := u.Dir.Slots()
	if !found {
		return
	}
	_, isRestored := u.origin.BackupTime()
	past := snapshot.PastSlots{At: u.Clock(), Unknown: saved.Stopped.IsZero() || isRestored, Taken: saved.Taken}
	if !past.Unknown {
		u.rates.owners = saved.Owners
		past.At -= int64(min(max(time.Since(saved.Stopped), 0), time.Hour))
	}
	u.State.ResumeSlots(past)
	u.markSlotsInUse()
}

// NoteSlots comes before a configuration is in force.
func (u *Usage) NoteSlots(doc *config.Document) {
	if u.totals != nil && !u.usesSlots && slices.ContainsFunc(doc.Windows(), func(w config.Window) bool { return w.Kind != config.Period }) {
		u.markSlotsInUse()
	}
}

// markSlotsInUse writes the file as a crash should leave it.
func (u *Usage) markSlotsInUse() { u.usesSlots = u.Dir.SaveSlots(datadir.Slots{}) == nil }

// saveSlots comes after the last request.
func (u *Usage) saveSlots() {
	if u.usesSlots {
		_ = u.Dir.SaveSlots(datadir.Slots{Stopped: time.Now().UTC(), Taken: u.State.TakenSlots(u.Clock()), Owners: u.rates.owners})
	}
}
