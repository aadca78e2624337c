package tally

import (
	"fmt"
	"testing"
)

func TestMethodsAreBounded(t *testing.T) {
	var b Book
	tally := b.Of("p", "p/default", "plan", "credits", []string{"*"})
	for i := range 1000 {
		tally.ChargeMethod(fmt.Appendf(nil, "/coins/coin%d/*", i), 0, 1)
	}
	tally.ChargeMethod([]byte("/simple/price"), 0, 7)
	for i := range 1000 {
		tally.ChargeMethod(fmt.Appendf(nil, "method%d", i), 0, 1)
	}
	got := map[string]int64{}
	for _, u := range b.Methods() {
		got[u.Method] = u.Charged
	}
	if len(got) != maxMethods || got["/coins/coin0/*"] != 1 || got["/coins/*"] != 1000-maxExact || got["/simple/*"] != 7 {
		t.Errorf("%v", got)
	}
}
