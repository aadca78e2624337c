package config

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Explain says in words what each plan of the document gives and takes: a line for each
// plan, or several where its accounts renew at different times.
func (d *Document) Explain() []string {
	accounts := map[string][]string{} // by the words about them
	seen, used := map[string]bool{}, map[string]bool{}
	for _, provider := range d.providerNames() {
		for _, a := range d.ProviderAccounts(provider) {
			used[a.Plan] = true
			if !seen[a.Name] {
				words := a.Plan + ": " + a.Rules.explain(a.renews)
				accounts[words] = append(accounts[words], a.Name)
			}
			seen[a.Name] = true
		}
	}
	for name, plan := range d.Plans {
		if !used[name] {
			accounts[name+": "+plan.explain(defaultRenews())] = []string{"no account"}
		}
	}
	lines := make([]string, 0, len(accounts))
	for _, words := range sortedKeys(accounts) {
		names := accounts[words]
		if more := len(names) - 5; more > 1 {
			names = append(names[:5:5], "and "+strconv.Itoa(more)+" more")
		}
		lines = append(lines, words+" ("+strings.Join(names, ", ")+")")
	}
	return lines
}

func (p *Plan) explain(renews Renews) string {
	windows := p.WindowNames()
	slices.Reverse(windows)
	var gives, bursts []string
	for _, name := range windows {
		w := p.Windows[name]
		gives = append(gives, amount(w.Limit)+" "+p.Unit+" "+w.over(renews))
		if w.Burst > 0 {
			bursts = append(bursts, name+": at most "+amount(p.burst(name))+" at once")
		}
	}
	return strings.Join(slices.Concat([]string{strings.Join(gives, ", ")}, p.explainCosts(), p.Pushed.explain(), bursts), "; ")
}

// explainCosts has the first rules that cost anything.
func (p *Plan) explainCosts() []string {
	const most = 3
	var costs []string
	for i := range p.Costs {
		c := &p.Costs[i]
		if len(costs) == most {
			return []string{strings.Join(costs, ", ") + ", and so on"}
		}
		var terms []string
		if c.Cost > 0 {
			terms = append(terms, amount(c.Cost))
		}
		for _, name := range sortedKeys(c.CostPer) {
			terms = append(terms, amount(c.CostPer[name])+" per "+name)
		}
		if terms != nil {
			costs = append(costs, c.what()+" costs "+strings.Join(terms, " + "))
		}
	}
	if costs == nil {
		return nil
	}
	return []string{strings.Join(costs, ", ")}
}

// what is the rule's patterns.
func (c *Cost) what() string {
	var parts []string
	for _, pattern := range []string{c.RPC, strings.Join(c.RPCMethods, ","), c.HTTPMethod, c.Path, c.Query, c.Header, c.bodyPattern()} {
		if pattern != "" {
			parts = append(parts, pattern)
		}
	}
	if parts == nil {
		return "any request"
	}
	return strings.Join(parts, " ")
}

// over is the time of a window: "in 10 s", "a month from the 15th 00:00 UTC".
func (w PlanWindow) over(renews Renews) string {
	length, zone := w.Per.Length(), renews.Zone
	switch w.Per.word {
	case "month":
		return fmt.Sprintf("a month from the %s %s %s", ordinal(renews.Day), renews.At, zone)
	case "week":
		at := w.At
		at.Weekday = max(at.Weekday, 1)
		return fmt.Sprintf("a week from %s %s", at, zone)
	case "day":
		return fmt.Sprintf("a day from %s %s", w.At, zone)
	case "hour":
		return "an hour"
	case "minute":
		return "a minute"
	}
	switch {
	case length%time.Hour == 0:
		return "in " + strconv.Itoa(int(length/time.Hour)) + " h"
	case length%time.Minute == 0:
		return "in " + strconv.Itoa(int(length/time.Minute)) + " min"
	case length%time.Second == 0:
		return "in " + strconv.Itoa(int(length/time.Second)) + " s"
	}
	return "in " + length.String()
}

func ordinal(n int) string {
	end := "th"
	if n/10 != 1 {
		switch n % 10 {
		case 1:
			end = "st"
		case 2:
			end = "nd"
		case 3:
			end = "rd"
		}
	}
	return strconv.Itoa(n) + end
}

// amount has a comma for each thousand.
func amount(u Units) string {
	whole, fraction, _ := strings.Cut(u.String(), ".")
	for at := len(whole) - 3; at > 0; at -= 3 {
		whole = whole[:at] + "," + whole[at:]
	}
	if fraction != "" {
		whole += "." + fraction
	}
	return whole
}
