package efficiency

import (
	"crypto/sha256"
	"fmt"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"apiproxy.internal/shared/wire"
)

// installation is a size of configuration, as a multiple of 5 providers, 30 callers with 90 budgets and
// 100 cost rules.
type installation int

const (
	usualSize installation = 1
	largeSize installation = 10

	budgetsPerCaller = 3
	rulesPerPlan     = 100
	keptDays         = 400
	// unreachable is every provider's upstream. No request is sent to it.
	unreachable = "http://127.0.0.1:1"
)

func (size installation) providers() int { return 5 * int(size) }
func (size installation) callers() int   { return 30 * int(size) }

// planOf returns a provider's plan. Four in five providers have the preset of that name.
func planOf(provider int) (name string, isPreset bool) {
	if provider%5 == 4 {
		return fmt.Sprint("own", provider), false
	}
	return []string{"alchemy-free", "coingecko-demo", "zerion-builder", "coingecko-analyst"}[provider%5], true
}

// budgetProvider is where a caller has one of its budgets.
func (size installation) budgetProvider(caller, budget int) int {
	return (caller*budgetsPerCaller + budget) % size.providers()
}

// file returns the configuration, with this global rate.
func (size installation) file(rate int) []byte {
	var limits, plans, providers, callers strings.Builder
	for i := range size.providers() {
		fmt.Fprintf(&limits, "    p%d: {rate: 1000, burst: 2000}\n", i)
		plan, isPreset := planOf(i)
		if isPreset {
			secret := "value_env"
			if strings.HasPrefix(plan, "zerion") {
				secret = "username_env"
			}
			fmt.Fprintf(&providers, "  p%d:\n    preset: %s\n    upstream: %s\n    auth: {%s: P%[1]d_KEY}\n", i, plan, unreachable, secret)
			continue
		}
		fmt.Fprintf(&providers, "  p%d:\n    upstream: %s\n    plan: %s\n", i, unreachable, plan)
		fmt.Fprintf(&plans, "  %s:\n    windows: {second: {limit: 10k, per: 1s, shape: bucket}, month: {limit: 1G, per: month}}\n    costs:\n", plan)
		for rule := range rulesPerPlan - 1 {
			fmt.Fprintf(&plans, "      - {path: /r%d/*, cost: %d}\n", rule, 1+rule%7)
		}
		plans.WriteString("      - {path: \"*\", cost: 1}\n")
	}
	for i := range size.callers() {
		fmt.Fprintf(&callers, "  c%d:\n    tokens: [{sha256: \"%x\"}]\n    budgets:\n", i, sha256.Sum256([]byte(callerToken(i))))
		for budget := range budgetsPerCaller {
			fmt.Fprintf(&callers, "      p%d: {month: {limit: 100, per: month}}\n", size.budgetProvider(i, budget))
		}
	}
	return fmt.Appendf(nil, "proxy: {unknown_callers: refuse}\nrate_limit:\n  global: {rate: %d}\n  per_provider:\n%splans:\n%sproviders:\n%scallers:\n%s",
		rate, &limits, &plans, &providers, &callers)
}

// storeUsage stores the days before today. On each, every caller has used each of its budgets at one node.
func (size installation) storeUsage(publish func(*nats.Msg)) {
	row := func(provider int, requests int64) wire.Usage {
		plan, _ := planOf(provider)
		name := fmt.Sprint("p", provider)
		return wire.Usage{Provider: name, Account: name + "/default", Plan: plan, Requests: requests, Charged: requests * 1000}
	}
	day := wire.Day{Head: wire.Now(), Epoch: 1, CountedCallers: map[string][]wire.Usage{}}
	for i := range size.providers() {
		u := row(i, int64(3*budgetsPerCaller*size.callers()/size.providers()))
		u.Name = "*"
		day.Usage = append(day.Usage, u)
	}
	day.Counted = map[string][]wire.Usage{"node": day.Usage}
	for i := range size.callers() {
		for budget := range budgetsPerCaller {
			u := row(size.budgetProvider(i, budget), 3)
			u.Caller = fmt.Sprint("c", i)
			day.Callers = append(day.Callers, u)
			u.Series = uint64(len(day.Callers))
			day.CountedCallers["node"] = append(day.CountedCallers["node"], u)
		}
	}
	for age := keptDays - 1; age > 0; age-- {
		date := daysAgo(age)
		publish(&nats.Msg{Subject: wire.KeySubject(wire.DaysBucket, date), Data: wire.EncodeAt(wire.DaysBucket, date, day)})
	}
}

func daysAgo(days int) string { return time.Now().UTC().AddDate(0, 0, -days).Format(time.DateOnly) }

// oversized returns a file of so many entries in a section, which is small until they are written out.
func oversized(section, entry string, count int) []byte {
	entries := make([]string, count)
	for i := range entries {
		entries[i] = fmt.Sprintf(`"p%d":%s`, i, entry)
	}
	return fmt.Appendf(nil, `{%q:{%s}}`, section, strings.Join(entries, ","))
}
