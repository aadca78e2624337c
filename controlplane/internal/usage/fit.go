package usage

import (
	"cmp"
	"encoding/json"
	"slices"

	"apiproxy.internal/shared/wire"
)

// MaxDayBytes bounds a stored day. NATS takes 1 MiB unless it is told otherwise.
const MaxDayBytes = 900 << 10

// fit gives up detail until a day can be stored, the least important first. Sums stay exact.
func fit(d wire.Day) wire.Day {
	tooLong := func() bool {
		text, err := json.Marshal(d)
		return err == nil && len(text) > MaxDayBytes
	}
	if len(d.Methods) > 0 && tooLong() {
		d.Methods = nil
	}
	for keep := len(d.Callers) / 2; keep >= 100 && tooLong(); keep /= 2 {
		d.Callers = fold(d.Callers, keep, func(u *wire.Usage) { u.Caller = wire.OtherCallers })
	}
	for _, shorten := range []func(){
		func() { d.CountedCallers = nil },
		func() { d.Counted = nil },
		func() { d.Usage = fold(d.Usage, 500, func(u *wire.Usage) { u.Rule, u.Name = wire.NoRule, "" }) },
		func() { d.Callers = nil },
		func() {
			d.Usage = fold(d.Usage, 500, func(u *wire.Usage) {
				*u = wire.Usage{Provider: wire.OtherCallers, Account: wire.OtherCallers, Plan: u.Plan, Rule: wire.NoRule, Amounts: u.Amounts}
			})
		},
	} {
		if !tooLong() {
			break
		}
		shorten()
	}
	return d
}

// fold keeps the most expensive rows, and joins the others after blur has made them alike.
func fold(all []wire.Usage, keep int, blur func(*wire.Usage)) []wire.Usage {
	slices.SortStableFunc(all, func(a, b wire.Usage) int { return cmp.Compare(b.Charged, a.Charged) })
	for i := keep; i < len(all); i++ {
		blur(&all[i])
	}
	return list(rowsOf(all))
}
