package price

import (
	"bytes"
	"slices"
	"strconv"
	"strings"

	"apiproxy.internal/dataplane/internal/codec/http1"
	"apiproxy.internal/shared/config"
)

// Terms say what of a price is due after the provider has answered. Immutable and safe
// for simultaneous use.
type Terms struct {
	charge    []config.Charge // by window
	anyAnswer bool
	actual    string // the field of an answer that has the price, in lower case; empty = none
	window    int    // whose price that is; -1 = of all
}

// NewTerms prepares those of a plan.
func NewTerms(plan *config.Plan) *Terms {
	windows := plan.WindowNames()
	t := &Terms{anyAnswer: len(plan.Charge) == 0}
	for _, name := range windows {
		t.charge = append(t.charge, plan.Charge[name])
	}
	if a := plan.Actual; a != nil {
		t.actual, t.window = strings.ToLower(a.Header), slices.Index(windows, a.Window)
	}
	return t
}

// AnyAnswer reports that every answer is charged, whatever its status.
func (t *Terms) AnyAnswer() bool { return t.anyAnswer }

// Due is what remains of a price if the answer has that status or, to a JSON-RPC call,
// that code.
func (t *Terms) Due(p Prices, status int) Prices {
	if t.anyAnswer {
		return p
	}
	code := config.Code(status)
	for w := range t.charge {
		if c := &t.charge[w]; slices.Contains(c.Except, code) || len(c.Only) > 0 && !slices.Contains(c.Only, code) {
			p[w] = 0
		}
	}
	return p
}

// HasActual reports whether responses name the price in a window.
func (t *Terms) HasActual(window int) bool {
	return t.actual != "" && (t.window < 0 || t.window == window)
}

// maxActual is the greatest price that an answer may name, in units.
const maxActual = 1e9

// Actual is the price that an answer names, if it does, in place of p. A value that is no
// such number says nothing.
func (t *Terms) Actual(p Prices, fields []http1.Field) (actual Prices, named bool) {
	if t.actual == "" {
		return p, false
	}
	value, _ := http1.Get(fields, t.actual)
	units, err := strconv.ParseFloat(string(bytes.TrimSpace(value)), 64)
	if err != nil || !(units >= 0 && units <= maxActual) {
		return p, false
	}
	for w := range t.charge {
		if t.window < 0 || t.window == w {
			p[w] = config.Units(units*float64(config.Unit) + 0.5)
		}
	}
	return p, true
}
