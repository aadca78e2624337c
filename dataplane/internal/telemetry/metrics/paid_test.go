package metrics

import (
	"strconv"
	"testing"
	"time"

	"apiproxy.internal/dataplane/internal/outcome"
)

func TestPaidNamesAreBoundedAndExpire(t *testing.T) {
	n := New(Info{})
	p := n.Provider("p")
	for i := range 100 {
		p.Paid(outcome.PaidHeader, []byte("x-"+strconv.Itoa(i)), 1)
	}
	n.Tick(int64(23 * time.Hour))
	all := p.PaidLastDay()
	if len(all) != maxPaidHeaders+1 || all[0].Requests != 100-maxPaidHeaders {
		t.Errorf("after 23 hours: %v", all)
	}
	n.Tick(int64(24 * time.Hour))
	name := []byte("x-JOB-id")
	allocations := testing.AllocsPerRun(9, func() { p.Paid(outcome.PaidHeader, name, 2) })
	all = p.PaidLastDay()
	if allocations != 0 || len(all) != 1 || all[0].Header != "X-Job-Id" || all[0].Units != 20 {
		t.Errorf("after a day: %v, with %v allocations", all, allocations)
	}
}
