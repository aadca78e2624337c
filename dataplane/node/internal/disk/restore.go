package disk

import (
	"errors"
	"fmt"
	"time"

	"apiproxy.internal/dataplane/internal/admission/totals"
	"apiproxy.internal/shared/config"
)

// The totals in a standalone node's backup lack what was spent since. As a controller does, the node charges an
// estimate for that time, and its status asks for the real totals.

func (u *Usage) savePeriods(r totals.Records) error {
	err := u.Dir.SavePeriods(r)
	if err == nil {
		u.origin.Renew(time.Now())
	}
	return err
}

// AssumeUseSinceBackup comes after the first configuration.
func (u *Usage) AssumeUseSinceBackup() {
	if u.totals == nil {
		return
	}
	if backup, isRestored := u.origin.BackupTime(); isRestored {
		u.totals.AssumeUseSince(backup)
		u.Log.Warn("the data directory is a copy, so the use since it was made is only estimated; enter the totals with apiproxy accounts used at --admin-listen")
	}
}

// RestoredAt is when a standalone node last started on a copy of its data directory, or the zero time.
func (u *Usage) RestoredAt() time.Time {
	if u.totals == nil {
		return time.Time{}
	}
	return u.origin.RestoredAt()
}

// SetUsed applies an operator's total of a period that began before a restore. A node knows no admin token, so any
// program on its machine could refill its own budget. So it accepts one total, which can only replace the estimate.
func (u *Usage) SetUsed(w config.Window, used config.Units) error {
	status, isPeriod := u.Periods()[w.Name]
	if !isPeriod || !time.Unix(status.Number, 0).Before(u.RestoredAt()) {
		return errors.New("a standalone node accepts a total only for a period in which its data directory was restored")
	}
	if status.Corrected >= u.RestoredAt().UnixMilli() {
		return errors.New("a standalone node accepts only one total for each window after a restore, and this window has got it")
	}
	if counted := config.Units(status.Used); used < counted {
		return fmt.Errorf("a standalone node accepts no total below the %s units that it has counted as used", counted)
	}
	if !u.totals.SetUsed(w.Name, int64(used)) {
		return errors.New("the total is in force but not stored yet: " + u.Dir.PeriodsFailure())
	}
	return nil
}
