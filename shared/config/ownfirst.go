package config

import (
	"reflect"
	"slices"
	"strings"
)

// An operator's cost rules and signals come before those of the plan's base, which stay. The first
// entry that matches holds, so one rule for one more method leaves all other prices as they are.

// methodWindows are those of helius-free that limit only some methods.
var methodWindows = []string{"das", "programs", "sends"}

// priceFields are the fields that a plan inherits together with cost rules.
var priceFields = []string{"quantities", "batch_extra", "pushed", "actual"}

// read binds a part of a plan, with the values of its variables. Its problems are reported later.
func (e planExpander) read(n *node, target any) {
	binder{e.scratch}.value("", n, reflect.ValueOf(target).Elem(), "")
}

func (e planExpander) unitOf(plan *node) string {
	unit := defaultUnit
	if plan.has("unit") {
		e.read(plan.get("unit"), &unit)
	}
	return strings.ToLower(unit)
}

// patternsOf returns the Patterns of cost rules.
func (e planExpander) patternsOf(rules []*node) []Cost {
	patterns := make([]Cost, len(rules))
	for i, rule := range rules {
		e.read(rule, &patterns[i])
		patterns[i] = patterns[i].Patterns()
	}
	return patterns
}

// saysNone reports whether a list is written as [] or null. A key with nothing after it says nothing.
func saysNone(object *node, key string) bool {
	return slices.ContainsFunc(object.fields, func(f field) bool {
		isEmpty := f.value.kind == kindList && len(f.value.items) == 0
		return f.key == key && !f.value.omitted && (f.value.kind == kindNull || isEmpty)
	})
}

// extended returns an entry merged over its base.
func (e planExpander) extended(base, own *node) *node {
	plan := e.withSignalsOf(base, patched(base.without("costs"), own))
	if e.unitOf(plan) != e.unitOf(base) && !plan.has("costs") {
		plan = plan.without("quantities") // Only the rules of the base use them.
		if own.has("quantities") {
			plan = plan.with("quantities", own.get("quantities"))
		}
	}
	plan = e.withCostsOf(base, plan)
	for _, window := range methodWindows { // Without a rule that exempts them, all requests would count there.
		isNamed := func(rule *node) bool { return rule.has(window) }
		isOfMethods := slices.ContainsFunc(itemsOf(base.get("costs")), isNamed)
		if isOfMethods && plan.has("windows") && own.at("windows", window) == nil && !slices.ContainsFunc(itemsOf(plan.get("costs")), isNamed) {
			plan = plan.with("windows", plan.get("windows").without(window))
		}
	}
	return plan
}

// withCostsOf appends to a plan's cost rules those of its base that a request can still reach. A list
// that ends with a rule for all requests, as the built-in ones do, is therefore complete.
func (e planExpander) withCostsOf(base, plan *node) *node {
	own, stock := slices.Clone(itemsOf(plan.get("costs"))), itemsOf(base.get("costs"))
	isMalformed := (plan.has("costs") && len(own) == 0) || len(own) > MaxCosts || len(stock) > MaxCosts
	if isMalformed || saysNone(plan, "costs") || e.unitOf(plan) != e.unitOf(base) {
		return plan
	}
	ownPatterns, stockPatterns := e.patternsOf(own), e.patternsOf(stock)
	lacking := slices.DeleteFunc(keysOf(base.get("windows"), nil), func(window string) bool { return plan.at("windows", window) != nil })
	var inherited []*node
	for i, rule := range stock {
		if !slices.ContainsFunc(ownPatterns, func(c Cost) bool { return c.covers(stockPatterns[i]) }) {
			inherited = append(inherited, rule.without(lacking...))
		}
	}
	if inherited == nil {
		return plan
	}
	for i := range own {
		if j := slices.IndexFunc(stockPatterns, func(c Cost) bool { return c.covers(ownPatterns[i]) }); j >= 0 {
			own[i] = withMethodPrices(own[i], stock[j], plan)
		}
	}
	all := slices.Concat(own, inherited)
	return plan.with("costs", &node{kind: kindList, line: all[0].line, items: all})
}

// withMethodPrices gives an own rule the prices in methodWindows of the rule that it takes requests from.
// Otherwise its cost would also count in each of those windows.
func withMethodPrices(own, stock, plan *node) *node {
	for _, window := range methodWindows {
		if isObject(own) && stock.has(window) && !own.has(window) && plan.at("windows", window) != nil {
			own = own.with(window, stock.get(window))
		}
	}
	return own
}

// withPricesOf is withCostsOf for a plan that does not extend its base, and so lacks what the rules refer to.
func (e planExpander) withPricesOf(base, plan *node) *node {
	priced := e.withCostsOf(base, plan)
	if priced == plan {
		return plan
	}
	for _, key := range priceFields {
		window := base.at(key, "window")
		if base.has(key) && !saysNone(plan, key) && (window == nil || plan.at("windows", window.text) != nil) {
			priced = priced.with(key, overlay(base.get(key), plan.get(key)))
		}
	}
	return priced
}

// withSignalsOf appends to a plan's signals those of its base that it lacks, as far as it has their windows.
func (e planExpander) withSignalsOf(base, plan *node) *node {
	list := plan.get("signals")
	if len(itemsOf(list)) == 0 || list == base.get("signals") {
		return plan
	}
	meaning := func(n *node) string {
		var signal Signal
		e.read(n, &signal)
		text, _ := encode(signal) // No type of a document can fail to encode.
		return string(text)
	}
	has := map[string]bool{}
	for _, signal := range list.items {
		has[meaning(signal)] = true
	}
	all := &node{kind: kindList, line: list.line, items: slices.Clone(list.items)}
	for _, signal := range itemsOf(base.get("signals")) {
		if window := signal.get("window"); !has[meaning(signal)] && (window == nil || plan.at("windows", window.text) != nil) {
			all.items = append(all.items, signal)
		}
	}
	return plan.with("signals", all)
}

// builtInOrigin returns the built-in plan that a stored plan was made from; nil for none. A revision does not
// record extends, so a plan of another name is known by having over a third of the rules of one.
func builtInOrigin(name string, plan *Plan) *node {
	origin, most := catalog().plans[name], 0
	if origin != nil {
		return origin
	}
	rules := plan.RuleNames()
	for _, candidate := range builtInNames() {
		stock := builtInPlan(candidate)
		common := len(slices.DeleteFunc(stock.RuleNames(), func(rule string) bool { return !slices.Contains(rules, rule) }))
		if stock.Unit == plan.Unit && common > max(most, len(stock.Costs)/3) {
			origin, most = catalog().plans[candidate], common
		}
	}
	return origin
}

// spellOutNoCosts makes a document say `costs: []` where reading it as input would supply the built-in rules.
func (d *Document) spellOutNoCosts() {
	for name, plan := range d.Plans {
		if len(plan.Costs) > 0 {
			continue
		}
		plan.Costs = nil
		if stock := catalog().plans[name]; stock.get("costs") != nil && strings.EqualFold(plan.Unit, textOf(stock.get("unit"))) {
			plan.Costs = []Cost{}
		}
	}
}
