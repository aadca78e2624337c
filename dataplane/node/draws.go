package node

import (
	"errors"
	"io/fs"
	"path/filepath"

	"apiproxy.internal/dataplane/internal/lease"
	"apiproxy.internal/dataplane/internal/member"
	"apiproxy.internal/shared/durable"
)

// standbyFile records what the node has drawn from its standby shares of periods. Its times are
// of the machine's boot clock, as in leaseFile.
type standbyFile struct {
	Boot    string                 `json:"boot"`
	Holder  string                 `json:"holder"`
	Windows map[string]lease.Draws `json:"windows,omitempty"`
}

func (n *Node) standbyPath() string { return filepath.Join(n.options.DataDir, "standby.json") }

// savedDraws are those of the process before. After a reboot its promises have no valid times,
// and only the amounts remain.
func (n *Node) savedDraws() member.DrawFile {
	var file standbyFile
	if err := durable.Read(n.standbyPath(), &file, standbyFormat); err != nil {
		if !errors.Is(err, fs.ErrNotExist) {
			n.log.Warn("the standby shares of the last run cannot be read, and will count as used; correct the totals with apiproxy accounts used", "error", err.Error())
		}
		return member.DrawFile{}
	}
	if boot := bootID(); boot == "" || file.Boot != boot {
		for name, d := range file.Windows {
			d.Promise = lease.HeldPromise{}
			file.Windows[name] = d
		}
	}
	return member.DrawFile{Holder: file.Holder, Windows: file.Windows}.Shifted(-n.time.Origin())
}

// writeDraws replaces the file and waits for the disk.
func (n *Node) writeDraws(f member.DrawFile) bool {
	text, err := durable.Marshal(standbyFile{bootID(), f.Holder, f.Shifted(n.time.Origin()).Windows}, standbyFormat)
	if err == nil {
		err = keep(n.options.DataDir, n.standbyPath(), string(text))
	}
	if err != nil {
		n.troubled("cannot record standby shares, so periods are not served without a controller; check --data-dir", err)
	}
	return err == nil
}
