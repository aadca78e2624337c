package config

import (
	"fmt"
	"math/big"
	"strings"
)

// Price is what a plan's units cost in money: Amount of Currency for Per units.
type Price struct {
	Amount   Money  `json:"amount"`
	Per      Units  `json:"per" range:"1..1000G"`
	Currency string `json:"currency"`
}

// Of is the exact price of so many units.
func (p *Price) Of(u Units) *big.Rat {
	cost := big.NewRat(int64(p.Amount), wholeMoney)
	return cost.Mul(cost, big.NewRat(int64(u), int64(max(p.Per, 1))))
}

// Money is an amount of a currency, in billionths. The document has a number.
type Money int64

const (
	wholeMoney    = 1_000_000_000
	moneyDecimals = 9
	maxMoney      = 1_000_000_000 * wholeMoney
)

// String is the plain number: "0.00025".
func (m Money) String() string {
	return strings.TrimSuffix(strings.TrimRight(fmt.Sprintf("%d.%09d", m/wholeMoney, m%wholeMoney), "0"), ".")
}

// MarshalJSON is String, a number.
func (m Money) MarshalJSON() ([]byte, error) { return []byte(m.String()), nil }

func (m *Money) read(n *node) *Problem {
	const remedy = "write a number from 0 to 1000000000, such as 0.45, without a currency sign"
	if n.kind != kindNumber {
		return wrongForm(n, "an amount of money", remedy)
	}
	mantissa, decimals, err := parseDecimal(n.text)
	if err != nil {
		return &Problem{Message: quote(n.text) + " " + err.Error(), Remedy: remedy}
	}
	if decimals > moneyDecimals {
		return &Problem{Message: quote(n.text) + " has more than nine decimals", Remedy: "give the price of more units, such as per: 1M"}
	}
	scale := uint64(1)
	for range moneyDecimals - decimals {
		scale *= 10
	}
	if mantissa > maxMoney/scale {
		return &Problem{Message: quote(n.text) + " is out of range", Remedy: remedy}
	}
	*m = Money(mantissa * scale)
	return nil
}

func (r *report) price(path string, p *Price) {
	if p == nil {
		return
	}
	for _, field := range []string{"amount", "per", "currency"} {
		if !r.given(child(path, field)) {
			r.refuse(child(path, field), "is missing", "write all three, such as {amount: 0.45, per: 1M, currency: USD}")
		}
	}
	at := child(path, "currency")
	if r.given(at) && !r.broken[at] && (len(p.Currency) != 3 || strings.Trim(p.Currency, "ABCDEFGHIJKLMNOPQRSTUVWXYZ") != "") {
		r.refuse(at, quote(p.Currency)+" is not a currency code", "write three capital letters, such as USD or EUR")
	}
}
