package ledger

import "apiproxy.internal/shared/quota"

// lostShare is what a silent node may go on using although it was given away: requests
// beyond the limit. Only limits with on_disconnect: open have any, because their shares
// have no end.
type lostShare struct {
	since  int64 // 0 = there is none
	held   quota.Holding
	common bool // after a takeover: what it holds is part of Ledger.lost
}

// beyond is how much that comes to, in micro-tokens.
func (s lostShare) beyond(now int64) int64 {
	earned, _ := quota.Earned(s.held.Rate, now-s.since, 0)
	return s.held.Capacity + earned
}

// lose notes that m's part is about to be free for no other reason than its silence.
func (l *Ledger) lose(m *member, due int64) {
	if m.endless && m.lost.since == 0 && (m.unheard || m.held != quota.Holding{}) {
		m.lost = lostShare{due, m.held, m.unheard}
	}
}

// overAdmission is what all silent nodes may use beyond the limit, in micro-tokens. It
// ends with each that is heard again, proven dead or forgotten.
func (l *Ledger) overAdmission(now int64) (sum int64) {
	common := false
	for _, m := range l.order {
		switch s := m.lost; {
		case s.since == 0:
		case s.common:
			common = true
		default:
			sum += s.beyond(now)
		}
	}
	if common && l.lost.since != 0 {
		sum += l.lost.beyond(now)
	}
	return sum
}
