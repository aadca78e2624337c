package config

import (
	"fmt"
	"math"
	"strconv"
	"strings"
)

// Units is an amount of what a plan counts, in thousandths of a unit. The document has
// a number with at most three decimals, or text such as "30M".
type Units int64

// Unit is one unit.
const Unit Units = 1000

// unitSteps are the letters for large amounts.
var unitSteps = []struct {
	name  string
	units Units
}{{"G", 1e9 * Unit}, {"M", 1e6 * Unit}, {"k", 1e3 * Unit}}

// String is the plain number: "5000", "0.1".
func (u Units) String() string {
	sign, amount := "", uint64(u)
	if u < 0 {
		sign, amount = "-", -amount
	}
	text := fmt.Sprintf("%s%d.%03d", sign, amount/1000, amount%1000)
	return strings.TrimSuffix(strings.TrimRight(text, "0"), ".")
}

// MarshalJSON is String, a number.
func (u Units) MarshalJSON() ([]byte, error) { return []byte(u.String()), nil }

func (u *Units) read(n *node) *Problem {
	const remedy = `write a number such as 26 or 0.1, or text with k, M or G, such as "30M"`
	digits, scale := n.text, Unit
	switch n.kind {
	case kindNumber:
	case kindString:
		for _, step := range unitSteps {
			if count, found := strings.CutSuffix(n.text, step.name); found {
				digits, scale = count, step.units
			}
		}
		if scale == Unit {
			return &Problem{Message: quote(n.text) + " is not an amount", Remedy: remedy}
		}
	default:
		return wrongType(n, "an amount", remedy)
	}
	mantissa, decimals, err := parseDecimal(digits)
	if err != nil {
		return &Problem{Message: quote(n.text) + " " + err.Error(), Remedy: remedy}
	}
	for ; decimals > 0 && scale > 1; decimals-- {
		scale /= 10
	}
	switch {
	case decimals > 0:
		return &Problem{Message: quote(n.text) + " has more than three decimals", Remedy: "use at most three decimals"}
	case mantissa > math.MaxInt64/uint64(scale):
		return &Problem{Message: quote(n.text) + " " + errTooLarge.Error(), Remedy: remedy}
	}
	*u = Units(mantissa) * scale
	return nil
}

// Percent is a part of a limit, 1 to 100; 0 is not set. The document has "80%".
type Percent int

// String is the form that Parse reads.
func (p Percent) String() string { return strconv.Itoa(int(p)) + "%" }

// MarshalText is String.
func (p Percent) MarshalText() ([]byte, error) { return []byte(p.String()), nil }

func (p *Percent) read(n *node) *Problem {
	const remedy = `write a whole percentage, such as "80%"`
	digits, found := strings.CutSuffix(n.text, "%")
	if n.kind != kindString || !found {
		return wrongForm(n, "a percentage", remedy)
	}
	whole, err := parseInteger(digits)
	if err != nil || whole < 1 || whole > 100 {
		return &Problem{Message: quote(n.text) + " is not a percentage from 1% to 100%", Remedy: remedy}
	}
	*p = Percent(whole)
	return nil
}

// wrongForm is wrongType, which has no good words for text that is of the right type.
func wrongForm(n *node, want, remedy string) *Problem {
	if n.kind == kindString {
		return &Problem{Message: quote(n.text) + " is not " + want, Remedy: remedy}
	}
	return wrongType(n, want, remedy)
}
