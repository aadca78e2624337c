package order

import (
	"fmt"
	"maps"
	"slices"
	"time"
)

// A row has the figures of a scene, or the sum of several.
type row struct {
	figures
	firstBill, spareBill int
	took                 []time.Duration
}

func (r *row) add(played *run) {
	r.figures.add(played.all.figures)
	r.firstBill += played.upstreams[0].bill
	for _, spare := range played.upstreams[1:] {
		r.spareBill += spare.bill
	}
	r.took = append(r.took, played.took...)
}

func (r *row) print(kind, name string) {
	slices.Sort(r.took)
	fmt.Printf("%s\t%s\t%d\t%d\t%d\t%d\t%d\t%d\t%d\t%d\n", kind, name, r.sent, r.served, r.back, r.usedNonces, r.firstBill, r.spareBill,
		r.took[len(r.took)/2].Milliseconds(), r.took[len(r.took)*95/100].Milliseconds())
}

// A table prints a row for each scene, and sums them up by the names of totals.
type table map[string]*row

func newTable() table {
	fmt.Println("kind\tname\tsent\tserved\tback\tused nonces\tfirst bill\tspare bill\tp50 ms\tp95 ms")
	return table{}
}

func (t table) add(played *run, totals ...string) {
	var own row
	own.add(played)
	own.print("order", played.String())
	for _, name := range totals {
		if t[name] == nil {
			t[name] = new(row)
		}
		t[name].add(played)
	}
}

func (t table) printTotals() {
	for _, name := range slices.Sorted(maps.Keys(t)) {
		t[name].print("total", name)
	}
}
