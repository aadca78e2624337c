package node

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"apiproxy.internal/dataplane/internal/totals"
	"apiproxy.internal/shared/durable"
)

func (n *Node) periodsPath() string { return filepath.Join(n.options.DataDir, "periods.json") }

// keepPeriods lets a node that is on its own go on with the totals of periods where the
// process before has stopped.
func (n *Node) keepPeriods() {
	saved, err := n.savedPeriods()
	if err != nil {
		n.log.Error("what was used of months and days before this start is not known; they begin anew, and the provider may refuse earlier than this node", "error", err.Error())
	}
	n.totals = totals.New(totals.Options{
		Clock: n.clock, Time: time.Now, Process: n.incarnation, Saved: saved,
		Save: func(r totals.Records) error {
			err := n.writePeriods(r)
			if err != nil {
				n.troubled("cannot write down what is used of months and days, and hands out nothing more of them; check --data-dir", err)
			}
			return err
		},
	})
	n.state.KeepPeriods(n.totals)
}

func (n *Node) savedPeriods() (saved totals.Records, err error) {
	err = durable.Read(n.periodsPath(), &saved, periodsFormat)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return saved, err
}

func (n *Node) writePeriods(r totals.Records) error {
	text, err := durable.Marshal(r, periodsFormat)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(n.options.DataDir, 0o750); err != nil {
		return err
	}
	return durable.Write(n.periodsPath(), text, 0o640)
}
