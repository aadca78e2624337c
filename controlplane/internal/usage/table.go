package usage

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/wire"
)

// The ways to sum up usage.
const (
	ByDay      = "day"
	ByProvider = "provider"
	ByAccount  = "account"
	ByCost     = "cost"
)

// Row is a sum. Amounts are in units of the longest window of the accounts.
type Row struct {
	Key      string       `json:"key" doc:"The date, provider or account; by cost the plan and the present index of the rule in its costs, such as alchemy-free/3, alchemy-free/removed/RULE, or alchemy-free/none for requests that no rule fits or that were refused before they had a price."`
	Requests int64        `json:"requests" doc:"From callers, whatever became of them. A JSON-RPC batch is one."`
	Charged  config.Units `json:"charged" doc:"What the provider has taken."`
	Refused  config.Units `json:"refused" doc:"What requests would have cost that were refused because a window was used up or closed."`
	Saved    config.Units `json:"saved" doc:"What requests would have cost that the cache answered, or another request."`
	Rule     string       `json:"rule,omitempty" doc:"By cost: what the rule matches, such as eth_call."`
}

// Table sums up days.
func Table(by string, days map[string][]wire.Usage, rules Rules) []Row {
	type key struct {
		name     string
		rule     int
		ruleName string
	}
	sums := map[key]wire.Amounts{}
	for date, all := range days {
		for _, u := range all {
			k := key{name: date}
			switch by {
			case ByProvider:
				k.name = u.Provider
			case ByAccount:
				k.name = u.Account
			case ByCost:
				k = key{u.Plan, rules.index(u), rules.name(u)}
			}
			sums[k] = sums[k].Plus(u.Amounts)
		}
	}
	rows := make([]Row, 0, len(sums))
	for _, k := range slices.SortedFunc(maps.Keys(sums), func(a, b key) int {
		return cmp.Or(strings.Compare(a.name, b.name), a.rule-b.rule, strings.Compare(a.ruleName, b.ruleName))
	}) {
		name, sum := k.name, sums[k]
		switch {
		case by == ByCost && k.rule == config.MaxCosts:
			name += "/none"
		case by == ByCost && k.rule == removed:
			name += "/removed/" + k.ruleName
		case by == ByCost:
			name += "/" + strconv.Itoa(k.rule)
		}
		rows = append(rows, Row{name, sum.Requests, config.Units(sum.Charged), config.Units(sum.Refused), config.Units(sum.Saved), k.ruleName})
	}
	return rows
}
