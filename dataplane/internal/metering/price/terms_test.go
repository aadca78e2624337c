package price

import (
	"testing"

	"apiproxy.internal/dataplane/internal/codec/http1"
	"apiproxy.internal/shared/config"
)

func termsOf(t *testing.T, plan string) *Terms {
	t.Helper()
	doc, _, err := config.Parse([]byte("plans: {p: " + plan + "}"))
	if err != nil {
		t.Fatal(err)
	}
	return NewTerms(doc.Plans["p"])
}

func TestDue(t *testing.T) {
	const windows = `{windows: {month: {limit: 10, per: month}, day: {limit: 10, per: day}, hour: {limit: 10, per: hour}}`
	all := Prices{3, 2, 1}
	if terms := termsOf(t, windows+"}"); !terms.AnyAnswer() || terms.Due(all, 500) != all {
		t.Error("without charge every answer is charged")
	}
	terms := termsOf(t, windows+", charge: {month: {only: [200]}, day: {except: [429, -32601]}}}")
	for status, want := range map[int]Prices{200: {3, 2, 1}, 404: {0, 2, 1}, 429: {0, 0, 1}, -32601: {0, 0, 1}} {
		if got := terms.Due(all, status); got != want || terms.AnyAnswer() {
			t.Errorf("%d: %v, want %v", status, got, want)
		}
	}
}

func TestActual(t *testing.T) {
	const windows = `{windows: {month: {limit: 10, per: month}, day: {limit: 10, per: day}}, actual: `
	one, all := termsOf(t, windows+"{header: X-Credits-Used, window: day}}"), termsOf(t, windows+"{header: x-credits-used}}")
	for value, want := range map[string]config.Units{"7": 7000, " 0.125 ": 125, "0": 0, "1000000000": 1e12, "2.5e1": 25_000} {
		fields := []http1.Field{{Name: []byte("X-CREDITS-used"), Value: []byte(value)}}
		if got, named := one.Actual(Prices{1, 2}, fields); got != (Prices{1, want}) || !named {
			t.Errorf("%q: %v", value, got)
		}
		if got, named := all.Actual(Prices{1, 2}, fields); got != (Prices{want, want}) || !named {
			t.Errorf("%q in all windows: %v", value, got)
		}
	}
	for _, value := range []string{"", "-1", "NaN", "Inf", "1e10", "12 credits", "0x10p1000"} {
		fields := []http1.Field{{Name: []byte("x-credits-used"), Value: []byte(value)}}
		if got, named := all.Actual(Prices{1, 2}, fields); got != (Prices{1, 2}) || named {
			t.Errorf("%q is taken for %v", value, got)
		}
	}
}
