package config

import (
	"cmp"
	"slices"
	"time"
)

// planStandby sets how much of each period all nodes together may be promised for an outage of
// the leader. A node that vanishes with its disk forfeits its part, so a long period offers only
// what the account's other windows could admit during hold, and a quarter of its limit at most.
// The ledger of a day or a longer period bounds it further.
func planStandby(p *Plan, windows []Window) {
	length := func(w *Window) float64 {
		return float64(cmp.Or(p.Windows[w.Of].Per.Length(), 28*24*time.Hour))
	}
	for i := range windows {
		w := &windows[i]
		if w.Kind != Period || w.OnDisconnect == DisconnectClosed {
			continue
		}
		limit, hold := float64(w.Limit), float64(w.Hold)
		most := limit / 4
		for j := range windows {
			if other := &windows[j]; j != i {
				admitted := float64(other.Limit) * (hold/length(other) + 2) // partial periods at both ends
				most = min(most, admitted*p.priceRatio(w, other))
			}
		}
		// Twice the even pace, with room for requests that spread unevenly over the nodes.
		w.Standby = Units(min(max(most, 3*limit*hold/length(w)), limit))
	}
}

// priceRatio is what a request usually costs in w for each unit that it costs in other. It is the
// median over the cost rules, because the two windows' usual prices may be those of different requests.
func (p *Plan) priceRatio(w, other *Window) float64 {
	var ratios []float64
	for i := range p.Costs {
		price, otherPrice := p.Costs[i].In(w.Of), p.Costs[i].In(other.Of)
		if price > 0 && otherPrice > 0 {
			ratios = append(ratios, float64(price)/float64(otherPrice))
		}
	}
	if len(ratios) == 0 {
		return float64(w.Usual) / float64(other.Usual)
	}
	slices.Sort(ratios)
	return ratios[len(ratios)/2]
}
