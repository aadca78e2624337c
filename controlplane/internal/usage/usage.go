// Package usage adds up by day (UTC) what callers have used of accounts. Time is an
// argument; package controller stores the days.
package usage

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/wire"
)

// Days is how long a day is kept.
const Days = 400

// IsExpired reports whether a day is no longer kept.
func IsExpired(date string, now time.Time) bool { return date < Date(now.AddDate(0, 0, -Days)) }

// maxRows bounds a day. What would be one more row counts as if no rule had fitted.
const maxRows = 5000

// Ledger adds up what nodes report. Safe for simultaneous use.
type Ledger struct {
	mu    sync.Mutex
	days  map[string]*day // by date: the newest, and those that are not stored
	doc   *config.Document
	rules Rules
	seen  map[string]*counted
	known map[string]bool // processes that were counted by the leader before
}

type row struct {
	provider, account, plan string
	rule                    int
	name, caller, method    string
}

type day struct {
	rows, callers, methods map[row]wire.Amounts
	changes, stored        int
}

// counted is what one process of a node has reported in all.
type counted struct {
	at      time.Time
	rows    map[row]wire.Amounts
	methods map[row]wire.Amounts // nil = its next report only tells where to go on from

	callers    []wire.Usage // of its last report
	nonce      int64        // of that report
	attributed bool         // callers is known; if not, its next report only tells where to go on from
}

// New continues a day of which an earlier leader has stored something at time now. known
// are the incarnations of the nodes that it has heard: where it has not stored what they had
// counted, what they used before their first report to this leader is taken as counted.
func New(now time.Time, stored wire.Day, known []string) *Ledger {
	l := &Ledger{doc: &config.Document{}, days: map[string]*day{}, seen: map[string]*counted{}, known: map[string]bool{}}
	l.days[Date(now)] = &day{rows: rowsOf(stored.Usage), callers: rowsOf(stored.Callers), methods: rowsOf(stored.Methods)}
	for incarnation, all := range stored.Counted {
		callers, attributed := stored.CountedCallers[incarnation]
		l.seen[incarnation] = &counted{at: now, rows: rowsOf(all), callers: callers, attributed: attributed}
	}
	for _, incarnation := range known {
		l.known[incarnation] = stored.Counted == nil
	}
	return l
}

func rowsOf(all []wire.Usage) map[row]wire.Amounts {
	rows := make(map[row]wire.Amounts, len(all))
	addRows(rows, all)
	return rows
}

func addRows(rows map[row]wire.Amounts, all []wire.Usage) {
	for _, u := range all {
		rows[rowOf(u)] = rows[rowOf(u)].Plus(u.Amounts)
	}
}

func rowOf(u wire.Usage) row {
	return row{u.Provider, u.Account, u.Plan, u.Rule, u.Name, u.Caller, u.Method}
}

func (l *Ledger) day(date string) *day {
	d := l.days[date]
	if d == nil {
		d = &day{rows: map[row]wire.Amounts{}, callers: map[row]wire.Amounts{}, methods: map[row]wire.Amounts{}}
		l.days[date] = d
	}
	return d
}

// Report takes in what a process has counted since its start. A report that is lost, late
// or doubled does no harm.
func (l *Ledger) Report(now time.Time, incarnation string, usage []wire.Usage) {
	l.mu.Lock()
	defer l.mu.Unlock()
	c, again := l.seen[incarnation], false
	if c == nil {
		c = &counted{rows: map[row]wire.Amounts{}}
		l.seen[incarnation] = c
		again = l.known[incarnation]
		c.attributed = !again
		if !again {
			c.methods = map[row]wire.Amounts{}
		}
	}
	c.at = now
	for _, u := range usage {
		key := rowOf(u)
		more := u.Amounts.Beyond(c.rows[key])
		if more == (wire.Amounts{}) {
			continue
		}
		c.rows[key] = c.rows[key].Plus(more)
		if key.name = l.rules.name(u); !again {
			l.day(Date(now)).add(key, more)
		}
	}
}

func (d *day) add(key row, more wire.Amounts) {
	if _, found := d.rows[key]; !found && len(d.rows) >= maxRows {
		key.rule, key.name = wire.NoRule, ""
	}
	d.rows[key] = d.rows[key].Plus(more)
	d.changes++
}

// Date is the day of a time, as in 2026-01-31.
func Date(t time.Time) string { return t.UTC().Format(time.DateOnly) }

// Changed are the days that are not stored as they are, to be stored in the order of their
// dates. done is to be called for each that has been.
func (l *Ledger) Changed() (days map[string]wire.Day, done func(date string)) {
	l.mu.Lock()
	days, changes, newest := map[string]wire.Day{}, map[string]int{}, ""
	for date, d := range l.days {
		if d.changes > d.stored {
			days[date], changes[date], newest = d.list(), d.changes, max(newest, date)
		}
	}
	if d, changed := days[newest]; changed {
		d.Counted, d.CountedCallers = l.counted(), l.countedCallers()
		days[newest] = d
	}
	l.mu.Unlock()
	for date, d := range days {
		days[date] = fit(d)
	}
	return days, func(date string) {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.days[date].stored = changes[date]
	}
}

// counted is what processes have reported; nil if that is too long to be stored.
func (l *Ledger) counted() map[string][]wire.Usage {
	all, rows := map[string][]wire.Usage{}, 0
	for incarnation, c := range l.seen {
		all[incarnation] = list(c.rows)
		rows += len(c.rows)
	}
	if rows > maxRows {
		return nil
	}
	return all
}

// countedCallers are the last reports of callers, as far as there is room: processes that have
// ended are left out first.
func (l *Ledger) countedCallers() map[string][]wire.Usage {
	all, room := map[string][]wire.Usage{}, maxRows/2
	for _, incarnation := range slices.SortedFunc(maps.Keys(l.seen), func(a, b string) int { return l.seen[b].at.Compare(l.seen[a].at) }) {
		if c := l.seen[incarnation]; c.attributed && len(c.callers) <= room {
			all[incarnation], room = c.callers, room-len(c.callers)
		}
	}
	return all
}

func (d *day) list() wire.Day {
	return wire.Day{Usage: list(d.rows), Callers: list(d.callers), Methods: list(d.methods)}
}

// Recent are the days that may not be stored as they are.
func (l *Ledger) Recent() map[string]wire.Day {
	l.mu.Lock()
	defer l.mu.Unlock()
	days := map[string]wire.Day{}
	for date, d := range l.days {
		days[date] = d.list()
	}
	return days
}

func list(rows map[row]wire.Amounts) []wire.Usage {
	all := make([]wire.Usage, 0, len(rows))
	for key, amounts := range rows {
		all = append(all, wire.Usage{Provider: key.provider, Account: key.account, Plan: key.plan, Rule: key.rule, Name: key.name, Caller: key.caller, Method: key.method, Amounts: amounts})
	}
	slices.SortFunc(all, func(a, b wire.Usage) int {
		return cmp.Or(cmp.Compare(a.Provider, b.Provider), cmp.Compare(a.Account, b.Account), cmp.Compare(a.Plan, b.Plan), a.Rule-b.Rule, cmp.Compare(a.Name, b.Name), cmp.Compare(a.Caller, b.Caller), cmp.Compare(a.Method, b.Method))
	})
	return all
}

// silent is how long a process is remembered that says nothing. One that speaks again
// later is counted from its start once more.
const silent = 7 * 24 * time.Hour

// Forget drops what is stored of earlier days, and processes that have ended long ago.
func (l *Ledger) Forget(now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	today := Date(now)
	maps.DeleteFunc(l.days, func(date string, d *day) bool { return date < today && d.changes == d.stored })
	maps.DeleteFunc(l.seen, func(_ string, c *counted) bool { return now.Sub(c.at) > silent })
}
