package usage

import (
	"time"

	"apiproxy.internal/shared/wire"
)

// maxMethodRows bounds the methods of a day. What has no room stays a part of its rule.
const maxMethodRows = 1000

// NameMethods takes in the part that named methods have in what a process has just reported. Where
// they stood is not stored, so a new leader goes on from the first report that it gets.
func (l *Ledger) NameMethods(now time.Time, incarnation string, methods []wire.Usage) {
	l.mu.Lock()
	defer l.mu.Unlock()
	c := l.seen[incarnation]
	if c == nil {
		return
	}
	if c.methods == nil {
		c.methods = rowsOf(methods)
		return
	}
	for _, u := range methods {
		key := rowOf(u)
		more := u.Beyond(c.methods[key])
		if more == (wire.Amounts{}) {
			continue
		}
		c.methods[key] = c.methods[key].Plus(more)
		d := l.day(Date(now))
		if _, found := d.methods[key]; found || len(d.methods) < maxMethodRows {
			d.methods[key] = d.methods[key].Plus(more)
			d.changes++
		}
	}
}
