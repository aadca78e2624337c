package tally

import (
	"time"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/wire"
)

// The node reports its usage to the leader, by price rule and by caller. A caller's counters (a Share)
// are omitted while idle, to keep reports small.

// idleAfter is for how long a share is reported unchanged before reports leave it out. That gives the leader, which
// stores usage every five seconds, time to store its last value.
const idleAfter = int64(20 * time.Second)

// series is a share's usage since it was last idle: last minus base.
type series struct {
	// id distinguishes one series from the next. It is 0 while the share is idle.
	id uint64
	// base is the share's total when the series began, and last is its total in the newest report.
	base, last wire.Amounts
	// since is the time from which the total has been unchanged while a leader got the reports.
	since int64
}

func (c *counts) load() wire.Amounts {
	return wire.Amounts{
		Requests: c.requests.Load(), Charged: c.charged.Load(), Refused: c.refused.Load(), Saved: c.saved.Load(),
		Unpriced: c.unpriced.Load(), MoreCalls: c.moreCalls.Load(),
	}
}

// Usage returns the counts since the start, by rule.
func (b *Book) Usage() []wire.Usage { return b.read(func(*Share, wire.Amounts) {}) }

// Report returns Usage, and the usage of each active caller other than config.Anonymous. hasLeader says
// that a leader receives this node's reports.
func (b *Book) Report(now int64, hasLeader bool) (usage, callers []wire.Usage) {
	usage = b.read(func(s *Share, total wire.Amounts) {
		sent := &s.sent
		switch {
		case s.caller == config.Anonymous:
		case total != sent.last:
			if sent.id == 0 {
				b.series++
				sent.id, sent.base = b.series, sent.last
			}
			sent.last, sent.since = total, now
		case !hasLeader:
			sent.since = now
		case now-sent.since > idleAfter:
			sent.id = 0
		}
		if t := s.tally; sent.id != 0 {
			callers = append(callers, wire.Usage{Provider: t.provider, Account: t.account, Plan: t.plan, Caller: s.caller, Series: sent.id, Amounts: total.Beyond(sent.base)})
		}
	})
	return usage, callers
}

// read returns the usage by rule, and calls each with every share's total. It loads each counter once, so that the
// two agree.
func (b *Book) read(each func(s *Share, total wire.Amounts)) (all []wire.Usage) {
	b.mu.Lock()
	defer b.mu.Unlock()
	places := map[wire.Usage]int{} // Tallies of two versions of a plan may have a rule in common.
	for _, s := range b.shares {
		t, total := s.tally, wire.Amounts{}
		for rule := range s.rules {
			amounts := s.rules[rule].load()
			if amounts == (wire.Amounts{}) {
				continue
			}
			u := wire.Usage{Provider: t.provider, Account: t.account, Plan: t.plan, Rule: wire.NoRule}
			if rule < len(t.names) {
				u.Rule, u.Name = rule, t.names[rule]
			}
			if u.Name == config.PushedRule {
				u.Rule = wire.PushedRule
			}
			place, listed := places[u]
			if !listed {
				place, places[u], all = len(all), len(all), append(all, u)
			}
			all[place].Amounts, total = all[place].Plus(amounts), total.Plus(amounts)
		}
		each(s, total)
	}
	return all
}

// Totals calls each with every share's counts since the start, in the order of first use.
func (b *Book) Totals(each func(caller, provider, unit string, total wire.Amounts, limited int64)) {
	b.read(func(s *Share, total wire.Amounts) {
		each(s.caller, s.tally.provider, s.tally.unit, total, s.limited.Load())
	})
}
