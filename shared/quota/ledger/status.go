package ledger

import "apiproxy.internal/shared/quota"

// Status is a ledger at one moment.
type Status struct {
	Pool      quota.Holding // what nobody holds; below 0 while a lowered limit is still held
	Level     int64         // micro-tokens in the pool
	Earning   int64         // the rate at which it earns them
	Capacity  int64         // of the limit
	Window    int64         // see quota.Params; as in force
	Held      quota.Holding // by all nodes, at most
	Unknown   quota.Holding // reserved after a takeover
	InHand    int64         // micro-tokens at the nodes by their last reports
	MostUsed  int64         // micro-tokens; the bucket lacks more after a restart, but no request took that
	Demand    int64         // micro-tokens per second
	Unheard   int           // members that have not been heard since the takeover
	Thin      bool          // see quota.Thin
	Waits     bool          // gives nothing until the lead is confirmed
	Overshoot int64         // tokens beyond rate×T + burst at present, at most
	Accounts  []Account
}

// Account is what is known of one node.
type Account struct {
	ID                string
	Live              bool
	Held              quota.Holding
	Standby           int64 // capacity
	Sublet            bool  // its rate earns in the pool
	Granted, Returned quota.Sum
	Term              uint64
}

// Status is the accounts at now.
func (l *Ledger) Status(now int64) Status {
	if now >= l.firstLoanEnd || l.params.Window > 0 {
		l.accrue(now)
	}
	s := Status{
		Capacity: l.capacity, Window: l.params.Window,
		Pool: l.free(), Level: l.level, Held: l.held, Unknown: l.unknown,
		MostUsed: l.mostUsed(now), Demand: l.demand, Unheard: l.unheard,
		Accounts: make([]Account, 0, len(l.order)),
	}
	s.Waits = l.raised > l.confirmed
	if s.Thin = l.isThin(); !l.overlaps(now) {
		s.Earning = max(l.earning(), 0)
	}
	for _, m := range l.order {
		s.InHand += m.level
		s.Accounts = append(s.Accounts, Account{
			ID: m.id, Live: m.live, Held: m.held, Granted: m.granted, Returned: m.returned,
			Term: m.term, Standby: m.reclaimable, Sublet: m.lentUntil != 0,
		})
	}
	s.Overshoot = (max(l.guaranteed+l.unknown.Capacity-l.capacity, 0) + l.overAdmission(now) + quota.Token - 1) / quota.Token
	return s
}

// Spare is what can be taken in the whole cluster, in micro-tokens, by the last reports.
func (l *Ledger) Spare() int64 { return l.level + l.inHand + l.underway }

// Refused is how many requests the nodes have refused since their accounts with this
// leader began. What they had refused before is no news.
func (l *Ledger) Refused() uint64 { return l.refused }

// Lowering reports whether the nodes that have an account hold more than there is: the
// limit was lowered, and they return the difference with their next reports. Those that
// are silent are not waited for; see Status.Overshoot.
func (l *Ledger) Lowering() bool {
	var held quota.Holding
	for _, m := range l.order {
		if m.live {
			held.Rate += m.held.Rate
			held.Capacity += m.guaranteed()
		}
	}
	return held.Rate > l.rate || held.Capacity > l.capacity
}

// Deposed is the epoch of a later leader with whom a node was seen to have an account;
// 0 = none was. This one answers nobody any more.
func (l *Ledger) Deposed() uint64 { return l.later }

// NodesWithoutStandby lists the live nodes whose standby share does not pay for one usual request.
// It goes by the share that each node is due, so a share that is still moving changes nothing.
func (l *Ledger) NodesWithoutStandby() (ids []string) {
	if !l.isPooled() || l.rate == 0 || l.params.OnDisconnect == quota.Closed {
		return nil
	}
	one := l.roundDown(min(l.params.One(), l.capacity))
	for _, m := range l.order {
		if m.live && l.standbyFor(l.standbyRate(m), l.capacity) < one {
			ids = append(ids, m.id)
		}
	}
	return ids
}
