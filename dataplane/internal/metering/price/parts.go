package price

import "apiproxy.internal/shared/config"

// Parts says how much of a price each rule of the plan makes up, in the longest window. In
// a batch of calls with more rules than it has room for, the last one stands for the rest.
// The zero value is no price.
type Parts struct {
	used  int
	rules [8]uint8
	calls [8]int32
	costs [8]config.Units
	total config.Units
}

// Add adds a price by a rule.
func (p *Parts) Add(cost config.Units, rule int) {
	p.costs[p.index(rule)] += cost
	p.total += cost
}

// CountCall counts a JSON-RPC call under a rule.
func (p *Parts) CountCall(rule int) { p.calls[p.index(rule)]++ }

// Calls is how many calls the rule at an index has priced. A request without calls counts as one.
func (p *Parts) Calls(i int) int { return max(int(p.calls[i]), 1) }

func (p *Parts) index(rule int) int {
	i := 0
	for i < p.used && int(p.rules[i]) != rule {
		i++
	}
	switch {
	case i == len(p.rules):
		i--
	case i == p.used:
		p.rules[i] = uint8(rule)
		p.used++
	}
	return i
}

// Rules is how many rules there are.
func (p *Parts) Rules() int { return p.used }

// Part is the rule at an index, and its part of an amount that is divided as the price is.
// All parts together are the amount.
func (p *Parts) Part(i int, amount config.Units) (rule int, part config.Units) {
	return int(p.rules[i]), p.upTo(i+1, amount) - p.upTo(i, amount)
}

// upTo is what the first n rules have of an amount.
func (p *Parts) upTo(n int, amount config.Units) config.Units {
	if n == p.used {
		return amount
	}
	var sum config.Units
	for _, cost := range p.costs[:n] {
		sum += cost
	}
	if amount == p.total {
		return sum
	}
	return config.Units(float64(amount) * float64(sum) / float64(max(p.total, 1)))
}
