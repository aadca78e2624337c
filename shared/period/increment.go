package period

// Nodes recognize a restored record by its lower total. So a write that claims spare units or lists
// another node has to raise the total, if only by an increment of a thousandth. Increments stay
// spare, because a crash would withhold free ones, and that would cost a whole request.

// mostIncrements is the largest excess that is attributed to increments.
const mostIncrements = unit / 10

// withIncrement divides what the next write reserves into free units and a spare increment. needed
// is the part of amount that requests need.
func (l *Ledger) withIncrement(amount, needed int64) (free, increment int64) {
	onlyClaims := amount > needed && l.writing.claim > 1 && l.excess() < mostIncrements
	onlyLists := amount == 0 && l.listsAnotherNode()
	if onlyClaims || onlyLists {
		return 0, 1
	}
	return amount, 0
}

// incrementsInExcess is the part of the excess that spare increments explain.
func (l *Ledger) incrementsInExcess() int64 { return min(l.excess(), l.period.Spare, mostIncrements) }
