package datadir

import (
	"apiproxy.internal/dataplane/internal/member"
	"apiproxy.internal/shared/quota/lease"
)

// standbyRecord has the units that the node has reserved without a leader, from its standby shares of
// periods, so that a restart cannot spend them again. Its times are on the machine's boot clock.
type standbyRecord struct {
	Boot    string                 `json:"boot"`
	Holder  string                 `json:"holder"`
	Windows map[string]lease.Draws `json:"windows,omitempty"`
}

// Standby returns the record of the previous process, on the node's clock, which began at origin on the
// boot clock. After a reboot the shares' expiry times are invalid, so only the amounts remain.
func (d *Dir) Standby(origin int64) member.DrawFile {
	record, err := load[standbyRecord](d, standbyFile)
	if err != nil {
		return member.DrawFile{}
	}
	if boot := bootID(); boot == "" || record.Boot != boot {
		for name, window := range record.Windows {
			window.Promise = lease.HeldPromise{}
			record.Windows[name] = window
		}
	}
	return member.DrawFile{Holder: record.Holder, Windows: record.Windows}.Shifted(-origin)
}

// SaveStandby replaces the record.
func (d *Dir) SaveStandby(f member.DrawFile, origin int64) error {
	return save(d, standbyFile, standbyRecord{bootID(), f.Holder, f.Shifted(origin).Windows})
}

// StandbyFailure says why the last SaveStandby failed; it is empty if that succeeded.
func (d *Dir) StandbyFailure() string { return d.writeFailure(standbyFile) }
