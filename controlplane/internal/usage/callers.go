package usage

import (
	"time"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/wire"
)

// Attribute takes in the part that active callers have in what a process has just reported.
// nonce orders its reports. A series that a report no longer has is over, so the ledger keeps
// nothing for idle callers but the day's sums.
func (l *Ledger) Attribute(now time.Time, incarnation string, nonce int64, callers []wire.Usage) {
	l.mu.Lock()
	defer l.mu.Unlock()
	c := l.seen[incarnation]
	if c == nil || nonce < c.nonce {
		return
	}
	before := make(map[uint64]wire.Amounts, len(c.callers))
	for _, u := range c.callers {
		before[u.Series] = u.Amounts
	}
	for _, u := range callers {
		if more := u.Beyond(before[u.Series]); c.attributed && more != (wire.Amounts{}) {
			l.day(Date(now)).attribute(rowOf(u), more)
		}
	}
	c.nonce, c.callers, c.attributed = nonce, callers, true
}

func (d *day) attribute(key row, more wire.Amounts) {
	if _, found := d.callers[key]; !found && len(d.callers) >= maxRows {
		key.caller = wire.OtherCallers
	}
	d.callers[key] = d.callers[key].Plus(more)
	d.changes++
}

// byCaller are the callers' rows of a day. What no caller has a part in, such as all that an
// older release has counted, is config.Anonymous's.
func byCaller(d wire.Day) []wire.Usage {
	rest := map[row]wire.Amounts{}
	for _, u := range d.Usage {
		key := row{provider: u.Provider, account: u.Account, plan: u.Plan, caller: config.Anonymous}
		rest[key] = rest[key].Plus(u.Amounts)
	}
	for _, u := range d.Callers {
		key := row{provider: u.Provider, account: u.Account, plan: u.Plan, caller: config.Anonymous}
		rest[key] = rest[key].Beyond(u.Amounts)
		if rest[key] == (wire.Amounts{}) {
			delete(rest, key)
		}
	}
	return append(list(rest), d.Callers...)
}
