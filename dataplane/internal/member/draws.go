package member

import (
	"cmp"

	"apiproxy.internal/dataplane/internal/lease"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/quota"
)

// DrawFile is the record of what a node has drawn from its standby shares of periods.
type DrawFile struct {
	// Holder is the file's identity, to which leaders make their promises.
	Holder  string
	Windows map[string]lease.Draws // their times are on the clock of the process
}

// Shifted is the file with times on a clock that shows by more.
func (f DrawFile) Shifted(by int64) DrawFile {
	all := make(map[string]lease.Draws, len(f.Windows))
	for name, d := range f.Windows {
		d.Promise = d.Promise.Shifted(by)
		all[name] = d
	}
	return DrawFile{f.Holder, all}
}

// drawFile keeps a DrawFile up to date.
type drawFile struct {
	write   func(DrawFile) bool // nil = the node takes no promises
	holder  string
	exists  bool
	failed  bool  // the last write did: the file may have that or the one before
	retryAt int64 // then
	holding int   // how many parts know the holder
}

// restoreDraws continues with the file of the process before.
func (m *Member) restoreDraws(now int64, o Options) {
	m.draws = drawFile{write: o.WriteDraws, holder: cmp.Or(o.Draws.Holder, o.Incarnation), exists: o.Draws.Holder != ""}
	for name, d := range o.Draws.Windows {
		m.Periods.Period(now, config.Window{Name: name}).Restore(now, d)
	}
}

// draw takes the steps that requests need during standby. It comes before each report, which
// confirms an answer only if the file has no promise.
func (m *Member) draw(now int64) {
	f, parts := &m.draws, m.Periods.all()
	if f.write == nil || len(parts) == 0 || f.failed && now < f.retryAt {
		return
	}
	due := f.failed || !f.exists
	awake := m.Periods.awake()
	for _, n := range awake {
		_, changed := n.x.Record(now)
		due = due || changed
	}
	if due {
		m.writeDraws(now, awake)
	}
	if f.exists && f.holding < len(parts) {
		f.holding = len(parts)
		for _, n := range parts {
			n.x.Hold(f.holder)
		}
	}
}

func (m *Member) writeDraws(now int64, parts []named[*lease.Period]) {
	f := &m.draws
	file := DrawFile{f.holder, map[string]lease.Draws{}}
	for _, n := range parts {
		if d, _ := n.x.Record(now); d != (lease.Draws{}) {
			file.Windows[n.name] = d
		}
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
