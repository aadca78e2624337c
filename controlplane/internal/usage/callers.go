package usage

import (
	"slices"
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
	type account struct{ provider, name, plan string }
	var rows []wire.Usage
	places := map[account]int{}
	for _, u := range d.Usage {
		key := account{u.Provider, u.Account, u.Plan}
		if _, found := places[key]; !found {
			places[key] = len(rows)
			rows = append(rows, wire.Usage{Provider: u.Provider, Account: u.Account, Plan: u.Plan, Caller: config.Anonymous})
		}
		rest := &rows[places[key]]
		rest.Amounts = rest.Plus(u.Amounts)
	}
	for i := range d.Callers {
		u := &d.Callers[i]
		if place, found := places[account{u.Provider, u.Account, u.Plan}]; found {
			rows[place].Amounts = rows[place].Beyond(u.Amounts)
		}
	}
	return append(slices.DeleteFunc(rows, func(u wire.Usage) bool { return u.Amounts == wire.Amounts{} }), d.Callers...)
}
