package datadir

import (
	"errors"
	"io/fs"
	"os"
	"strings"

	"apiproxy.internal/dataplane/internal/member"
	"apiproxy.internal/shared/quota"
)

// leaseFile has the node's shares of rate limits, for a restart while the controller is unavailable. Its
// times are on the machine's boot clock, so they are valid only with the same boot id.
type leaseFile struct {
	Boot   string                 `json:"boot"`
	Holder string                 `json:"holder"`
	Leases map[string]quota.Saved `json:"leases"`
}

// Leases returns the leases of the previous process, or none without a file or after a reboot. Their
// times are converted to the node's clock, which began at origin on the boot clock.
func (d *Dir) Leases(origin int64) member.Saved {
	file, err := load[leaseFile](d, leasesFile)
	if boot := bootID(); err != nil || boot == "" || file.Boot != boot {
		return member.Saved{}
	}
	return member.Saved{Holder: file.Holder, Leases: shifted(file.Leases, -origin)}
}

// shifted converts the leases' expiry times to a clock that is ahead by the given amount.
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

// bootID changes with each boot of the machine. It is empty if the system has none.
func bootID() string {
	id, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return ""
	}
	return strings.TrimSpace(string(id))
}
