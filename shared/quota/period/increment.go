package period

import "apiproxy.internal/shared/quota/period/internal/reservation"

// A leader recognizes a restored backup by its total of reserved units, which is lower than the nodes remember. Two
// kinds of write would leave that total as it is: one that claims spare units (reserved, but stored as unspent),
// and one that adds a node to the balances. A backup from before such a write would look current, and its units
// would be handed out again. So these writes add an increment of 0.001 units.
//
// An increment is normally stored as spare. Among the leader's free units a crash could withhold it, and that costs
// a whole request: 0.999 units do not pay for one.

// maxIncrements is how far increments may push the total beyond the limit without costing requests. Any
// other excess, as after the limit was lowered, is deducted from the free units; see spendable.
const maxIncrements = unit / 10

// withIncrement adds an increment to a change that needs one. Amounts are in thousandths of a unit.
func (l *Ledger) withIncrement(c reservation.Change) reservation.Change {
	switch {
	case c.Reserve > 0: // The total rises anyway.
	case c.Claim > 1 && l.excess() < maxIncrements:
		c.Increment = 1
	case c.Claim > 0:
		// This increment joins the free units instead. After a claim of 1, a spare one would only replace the
		// one claimed. Beyond maxIncrements, it would be deducted from the free units without adding to them.
		c.Reserve = 1
	case l.listsAnotherNode():
		c.Increment = 1
	}
	return c
}

// incrementsInExcess is the part of the excess over the limit that spare increments explain. It is neither claimed
// nor deducted, so a total of 1,000.001 under a limit of 1,000 costs no request.
func (l *Ledger) incrementsInExcess() int64 { return min(l.excess(), l.units.Spare(), maxIncrements) }
