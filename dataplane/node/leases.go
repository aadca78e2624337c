package node

import (
	"crypto/hmac"
	"crypto/sha256"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"apiproxy.internal/dataplane/internal/member"
	"apiproxy.internal/shared/durable"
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

func (n *Node) leasePath() string { return filepath.Join(n.options.DataDir, "leases.json") }

// savedLeases are the leases of the process before; none without a file or after the
// machine was started anew.
func (n *Node) savedLeases() (saved member.Saved, err error) {
	var file leaseFile
	err = durable.Read(n.leasePath(), &file, leasesFormat)
	if errors.Is(err, fs.ErrNotExist) {
		return saved, nil
	}
	if boot := bootID(); err != nil || boot == "" || file.Boot != boot {
		return saved, err
	}
	return member.Saved{Holder: file.Holder, Leases: shifted(file.Leases, -n.time.Origin())}, nil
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

// Keep writes the file.
func (c *cluster) Keep(s member.Saved) bool {
	text, _ := durable.Marshal(leaseFile{bootID(), s.Holder, shifted(s.Leases, c.node.time.Origin())}, leasesFormat) // of types that can be encoded
	if err := c.node.writeLeases(text); err != nil {
		c.node.troubled("cannot keep the leases for a restart; check --data-dir", err)
		return false
	}
	return true
}

// writeLeases replaces the file. It does not wait for the disk, as the next report
// would: after a loss of power the machine has another boot id, and no lease counts.
func (n *Node) writeLeases(text []byte) error {
	if err := os.MkdirAll(n.options.DataDir, 0o750); err != nil {
		return err
	}
	unfinished := n.leasePath() + ".new"
	if err := os.WriteFile(unfinished, text, 0o640); err != nil {
		return err
	}
	return os.Rename(unfinished, n.leasePath())
}

// Forget removes the file.
func (c *cluster) Forget() {
	if err := os.Remove(c.node.leasePath()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		c.node.troubled("cannot remove the file of leases; remove it by hand before this node starts again", err)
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

// addrKey is the key of client addresses on the wire. All nodes share the secret,
// and nobody learns it from a hash.
func addrKey(secret string) (key [16]byte) {
	mac := hmac.New(sha256.New, []byte(secret))
	mac.Write([]byte("client addresses"))
	copy(key[:], mac.Sum(nil))
	return key
}
