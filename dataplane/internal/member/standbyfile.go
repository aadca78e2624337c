package member

import (
	"cmp"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/quota/lease"
)

// DrawFile is the content of the node's standby file: what the node has reserved ("drawn") from
// its standby shares of periods.
type DrawFile struct {
	// Holder identifies the file. Leaders make their promises to the file and not to the process,
	// because only the file knows how much of a promise is used.
	Holder string
	// Windows has an entry for each window, by name. Its times are on the clock of the process.
	Windows map[string]lease.Draws
}

// Shifted returns the file with its times converted to a clock that is ahead by the given amount.
func (f DrawFile) Shifted(by int64) DrawFile {
	all := make(map[string]lease.Draws, len(f.Windows))
	for name, d := range f.Windows {
		d.Promise = d.Promise.Shifted(by)
		all[name] = d
	}
	return DrawFile{f.Holder, all}
}

// standbyFile keeps the DrawFile on the disk up to date. Periods learn its id, and so ask for
// promises, only after the file exists. A node that has never been able to write it gets none.
type standbyFile struct {
	// write replaces the file, waits for the disk and reports success. If it is nil, the node has
	// no standby shares of periods.
	write func(DrawFile) bool
	// id is DrawFile.Holder.
	id string
	// exists is true once a file with this id is on the disk.
	exists bool
	// failed is true if the last write failed. The disk may then have the old or the new content,
	// so the write is repeated at retryAt.
	failed  bool
	retryAt int64
	// announced is the number of Periods that have been given the id.
	announced int
}

// restoreStandby continues from the file that the previous process has left.
func (m *Member) restoreStandby(now int64, o Options) {
	m.standbyFile = standbyFile{write: o.WriteDraws, id: cmp.Or(o.Draws.Holder, o.Incarnation), exists: o.Draws.Holder != ""}
	for name, d := range o.Draws.Windows {
		m.Periods.Period(now, config.Window{Name: name}).Restore(now, d)
	}
}

// reserveFromStandby brings the file up to date, and so reserves the units that requests need while
// there is no leader. It runs before each report, because a report may confirm a response only
// after the promise has been removed from the file.
func (m *Member) reserveFromStandby(now int64) {
	f, parts := &m.standbyFile, m.Periods.all()
	if f.write == nil || len(parts) == 0 || (f.failed && now < f.retryAt) {
		return
	}
	due := f.failed || !f.exists
	awake := m.Periods.awake()
	for _, n := range awake {
		_, changed := n.x.Record(now)
		due = due || changed
	}
	if due {
		m.writeStandbyFile(now, awake)
	}
	if f.exists && f.announced < len(parts) {
		f.announced = len(parts)
		for _, n := range parts {
			n.x.Hold(f.id)
		}
	}
}

// writeStandbyFile writes the file. Only if that succeeds do the Periods get the units that it
// reserves.
func (m *Member) writeStandbyFile(now int64, parts []named[*lease.Period]) {
	f := &m.standbyFile
	file := DrawFile{f.id, map[string]lease.Draws{}}
	for _, n := range parts {
		if d, _ := n.x.Record(now); d != (lease.Draws{}) {
			file.Windows[n.name] = d
		}
		n.x.BeginWrite()
		defer n.x.EndWrite()
	}
	f.failed = !f.write(file)
	if f.failed {
		f.retryAt = now + quota.Second
		return
	}
	f.exists = true
	for _, n := range parts {
		n.x.Recorded(now, file.Windows[n.name])
	}
}
