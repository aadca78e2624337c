package lease

import "slices"

// Units that a node has returned to the leader are in transit until a response confirms them. The
// leader's figures lack them, and so does the node's bucket. This file tracks them, so that the node
// does not underestimate the free units and refuse requests.

// unitsReturning lists the unconfirmed returns. A node stops returning units soon after its last
// response, which bounds the list.
type unitsReturning []returnedUnits

// returnedUnits has the send time of a report, and the units that it has returned.
type returnedUnits struct{ report, units int64 }

// after drops the returns that the response to a report has confirmed.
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
	// reported is the total that the lease had given back at its newest report.
	reported uint64
	// inTransit is the unconfirmed part of that total.
	inTransit unitsReturning
}

// report records the total that a report gives back. A lease that does not borrow keeps no list: it may go on
// without responses for a long time, and the list would grow without bound.
func (r *loanReturns) report(now int64, givenBack uint64, borrows bool) {
	if borrows && givenBack != r.reported {
		r.inTransit = append(r.inTransit, returnedUnits{now, int64(givenBack - r.reported)})
	}
	r.reported = givenBack
}

func (r *loanReturns) confirm(sentAt int64) { r.inTransit = r.inTransit.after(sentAt) }

// unconfirmed is the part of givenBack that the leader's last response does not include.
func (r *loanReturns) unconfirmed(givenBack uint64) int64 {
	return r.inTransit.sum() + int64(givenBack-r.reported)
}
