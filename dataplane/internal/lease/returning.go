package lease

import "slices"

// unitsReturning are what reports have returned of a period, and no response has confirmed yet. The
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
