package datadir

import (
	"errors"
	"io/fs"
	"os"
	"strings"

	"apiproxy.internal/dataplane/internal/member"
	"apiproxy.internal/shared/quota"
)

// leaseFile is what a node may go on with that is started again while the controller is
// away. Its times are of the machine's boot clock, and the boot id tells whether they
// still mean something.
type leaseFile struct {
	Boot   string                 `json:"boot"`
	Holder string                 `json:"holder"`
	Leases map[string]quota.Saved `json:"leases"`
}

// Leases are the leases of the process before, on a clock that began at origin of the boot
// clock; none without a file or after a reboot.
func (d *Dir) Leases(origin int64) member.Saved {
	file, err := load[leaseFile](d, leasesFile)
	if boot := bootID(); err != nil || boot == "" || file.Boot != boot {
		return member.Saved{}
	}
	return member.Saved{Holder: file.Holder, Leases: shifted(file.Leases, -origin)}
}

// shifted are leases whose ends are told on another clock, which shows by more.
func shifted(leases map[string]quota.Saved, by int64) map[string]quota.Saved {
	all := make(map[string]quota.Saved, len(leases))
	for name, s := range leases {
		if s.Until != quota.Forever {
			s.Until = max(s.Until, 0) + by
		}
		all[name] = s
	}
	return all
}

// SaveLeases writes the file.
func (d *Dir) SaveLeases(s member.Saved, origin int64) error {
	return save(d, leasesFile, leaseFile{bootID(), s.Holder, shifted(s.Leases, origin)})
}

// RemoveLeases removes the file.
func (d *Dir) RemoveLeases() {
	if err := os.Remove(d.pathOf(leasesFile)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		d.report(Problem{File: leasesFile.name, Cause: causeOfWriteError(err), Err: err,
			Consequence: "outdated leases remain; remove the file by hand before this node starts again"})
	}
}

// bootID is the machine's name for the time since it was started; empty where
// there is none.
func bootID() string {
	id, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return ""
	}
	return strings.TrimSpace(string(id))
}
