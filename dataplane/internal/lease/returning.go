package lease

import "slices"

// unitsReturning are what reports have returned, and no response has confirmed yet. The
// leader still counts them as the node's, so they are neither in its rest nor in the node's bucket.
// A node stops returning units soon after its last response, which bounds the list.
type unitsReturning []returnedUnits

type returnedUnits struct{ report, units int64 }

// after leaves out what the leader knew when it responded to a report.
func (r unitsReturning) after(report int64) unitsReturning {
	return slices.DeleteFunc(r, func(u returnedUnits) bool { return u.report <= report })
}

func (r unitsReturning) sum() (units int64) {
	for _, u := range r {
		units += u.units
	}
	return units
}

// loanReturns tracks the micro-tokens that a lease has returned or refunded to the leader's pool
// since the report that the leader last responded to.
type loanReturns struct {
	// reported is all that the lease had given back at its newest report.
	reported uint64
	// underway is the part of that which no response has confirmed.
	underway unitsReturning
}

// report records that a report says how much the lease has given back so far. A lease that does not
// borrow keeps no list, because it may go on without responses for a long time.
func (r *loanReturns) report(now int64, givenBack uint64, borrows bool) {
	if borrows && givenBack != r.reported {
		r.underway = append(r.underway, returnedUnits{now, int64(givenBack - r.reported)})
	}
	r.reported = givenBack
}

// confirm applies the leader's response to the report that was sent at nonce.
func (r *loanReturns) confirm(nonce int64) { r.underway = r.underway.after(nonce) }

// unconfirmed is the part of givenBack that the leader's last response does not include.
func (r *loanReturns) unconfirmed(givenBack uint64) int64 {
	return r.underway.sum() + int64(givenBack-r.reported)
}
