package config

import (
	"cmp"
	"math"
	"time"
)

// RequestRate is how many requests of the usual price a window of the account allows in a second, with
// 30 days to a month. It is infinite for a window that limits only some methods.
func (a *ResolvedAccount) RequestRate(w Window) float64 {
	if costs := a.Rules.Costs; len(costs) > 0 {
		if price, isOwn := costs[len(costs)-1].Windows[w.Of]; isOwn && price == 0 {
			return math.Inf(1)
		}
	}
	length := cmp.Or(a.Rules.Windows[w.Of].Per.Length(), 30*24*time.Hour)
	return float64(w.Limit) / float64(w.Usual) / length.Seconds()
}

// TightestRates names the rates that bind a provider with a plan: its ProviderLimit, or else the Name of
// each account's lowest short window. Accounts serve side by side, so their rates add up.
func (d *Document) TightestRates(provider string) (names []string) {
	sum := 0.0
	for _, a := range d.ProviderAccounts(provider) {
		lowest, name := math.Inf(1), ""
		for _, w := range a.Windows {
			if rate := a.RequestRate(w); w.IsShort() && rate < lowest {
				lowest, name = rate, w.Name
			}
		}
		sum += lowest
		if name != "" {
			names = append(names, name)
		}
	}
	const rounding = 1 + 1e-9
	if own := d.RateLimit.PerProvider[provider]; own != nil && !own.Unenforced() && sum > 0 && own.Rate.Float() <= sum*rounding {
		return []string{ProviderLimit(provider)}
	}
	return names
}
