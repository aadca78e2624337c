package config

import (
	"cmp"
	"time"
)

// planStandby sets how much of each period all nodes together may be promised for an outage of
// the leader. A node that vanishes with its disk forfeits its part, so a long period offers only
// what the account's other windows could admit during hold, and a quarter of its limit at most.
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

// priceRatio is what a request usually costs in w for each unit that it costs in other. The two
// usual prices may be those of different requests, so the cost rules bound it.
func (p *Plan) priceRatio(w, other *Window) float64 {
	usual := float64(w.Usual) / float64(other.Usual)
	highest := 0.0
	for i := range p.Costs {
		if price := p.Costs[i].In(other.Of); price > 0 {
			highest = max(highest, float64(p.Costs[i].In(w.Of))/float64(price))
		}
	}
	return min(usual, cmp.Or(highest, usual))
}
