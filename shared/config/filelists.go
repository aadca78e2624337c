package config

import (
	"maps"
	"reflect"
	"slices"
	"strings"
)

// An edit replaces a list as a whole, because the order of its entries can matter. So it is refused
// while the file lacks an entry that a command has added, such as a rule that denies a path.

// namedObjects are those that a file may remove with all that commands have added to them.
var namedObjects = []reflect.Type{reflect.TypeFor[Caller](), reflect.TypeFor[Provider](), reflect.TypeFor[Plan](), reflect.TypeFor[Account]()}

// refuseDroppedEntries looks at the lists in a value that the file replaces or removes.
func (m *merger) refuseDroppedEntries(path string, v versions) {
	for _, f := range fieldsOf(v.current) {
		m.refuseDroppedEntries(child(path, f.key), v.field(f.key))
	}
	if len(itemsOf(v.current)) == 0 {
		return
	}
	known := slices.Concat(itemsOf(v.base), itemsOf(v.next), itemsOf(v.wasWritten), m.builtIn(path))
	isKnown := entryTest(path, known)
	var dropped []string // The entries themselves are not shown, because the problem reaches the log.
	for i, entry := range v.current.items {
		if !isKnown(entry) {
			dropped = append(dropped, item("", i))
		}
	}
	if dropped != nil {
		m.problems = append(m.problems, Problem{Path: path, Message: "the edit would drop what a command has added to this list: " + ShortList(dropped, maxLostPaths),
			Remedy: "copy it into the file from apiproxy config get --short; to drop it, first remove it with apiproxy config set"})
	}
}

// entryTest returns a test of whether an entry of the list at path is among the known ones. It ignores what
// changes in a plan's entries when a window is removed or added.
func entryTest(path string, known []*node) func(*node) bool {
	identity := func(entry *node) string { return string(entry.appendJSON(nil)) }
	switch isOfPlan := strings.HasPrefix(path, "plans."); {
	case isOfPlan && strings.HasSuffix(path, ".costs"):
		return ruleTest(known)
	case isOfPlan && strings.HasSuffix(path, ".signals"):
		identity = func(entry *node) string {
			signal := storedValue[Signal](entry)
			signal.Window = ""
			if signal.Means == MeansSpent {
				signal.Means = MeansSlowDown
			}
			return string(treeOf(signal).appendJSON(nil))
		}
	}
	has := map[string]bool{}
	for _, entry := range known {
		has[identity(entry)] = true
	}
	return func(entry *node) bool { return has[identity(entry)] }
}

// ruleTest is entryTest for cost rules. Another release may have grouped the methods differently, or matched
// them with a star.
func ruleTest(entries []*node) func(*node) bool {
	known := singleRules(entries...)
	isNew := func(c Cost) bool {
		isSame := func(k Cost) bool { return c.covers(k) && k.covers(c) && haveSamePrices(c, k) }
		covered := slices.DeleteFunc(slices.Clone(known), func(k Cost) bool { return c.RPC == "" || !c.covers(k) })
		changesPrice := func(k Cost) bool { return !haveSamePrices(c, k) }
		return !slices.ContainsFunc(known, isSame) && (len(covered) == 0 || slices.ContainsFunc(covered, changesPrice))
	}
	return func(entry *node) bool {
		return slices.ContainsFunc(entries, entry.equal) || !slices.ContainsFunc(singleRules(entry), isNew)
	}
}

// haveSamePrices leaves out a window that only one of the rules names, because the other's plan may lack it.
func haveSamePrices(a, b Cost) bool {
	for window, price := range a.Windows {
		if other, isNamed := b.Windows[window]; isNamed && other != price {
			return false
		}
	}
	return a.Cost == b.Cost && a.Unpriced == b.Unpriced && maps.Equal(a.CostPer, b.CostPer)
}

// singleRules returns the Patterns of cost rules, with a rule for each of their rpc_methods.
func singleRules(entries ...*node) (rules []Cost) {
	for _, entry := range entries {
		rule := storedValue[Cost](entry).Patterns()
		methods := rule.RPCMethods
		if len(methods) == 0 {
			methods = []string{rule.RPC}
		}
		for _, method := range methods {
			rule.RPC, rule.RPCMethods = method, nil
			rules = append(rules, rule)
		}
	}
	return rules
}

// refuseRevivedGrants is for a value that the file replaces. If it is a list that grants access, what a command
// has taken out of it must stay out.
func (m *merger) refuseRevivedGrants(path string, v versions) {
	keys := strings.Split(path, ".")
	list := keys[len(keys)-1]
	if keys[0] == "callers" && len(keys) > 2 {
		list = keys[2]
	}
	isRestriction := keys[0] == "callers" && (list == "providers" || list == "allow") // Without it, all is granted.
	if list != "addresses" && list != "origins" && (!isRestriction || v.current == nil) {
		return
	}
	var revived []string
	for i, entry := range itemsOf(v.next) {
		if slices.ContainsFunc(itemsOf(v.base), entry.equal) && !slices.ContainsFunc(itemsOf(v.current), entry.equal) {
			revived = append(revived, item("", i))
		}
	}
	if revived != nil {
		m.problems = append(m.problems, Problem{Path: path, Message: "the edit would bring back what a command has removed from this list: " + ShortList(revived, maxLostPaths),
			Remedy: "remove it from the file too; to grant it again, first add it with apiproxy config set"})
	}
}

// withFittingLists adapts a merged plan to the built-in entries in the file's lists. They can refer to windows
// and quantities that the plan lacks, because of a command or because an earlier release has stored it.
func withFittingLists(merged *node, v versions) *node {
	isFromFile := func(list string) bool { return merged.get(list) != v.current.get(list) }
	if !isFromFile("costs") && !isFromFile("signals") {
		return merged
	}
	for _, f := range fieldsOf(v.next.get("quantities")) {
		if isFromFile("costs") && merged.at("quantities", f.key) == nil {
			merged = merged.withAt(f.value, "quantities", f.key)
		}
	}
	for _, f := range fieldsOf(v.next.get("windows")) {
		if merged.at("windows", f.key) == nil && v.written.at("windows", f.key) == nil {
			plan := storedValue[Plan](merged)
			plan.forgetWindow(f.key)
			merged = treeOf(plan)
		}
	}
	return merged
}

// builtInEntries returns a function that finds what a list of d has from the catalog. That may be an older
// version than the one with which the file is read, and must not pass for a command.
func (d *Document) builtInEntries(file *Document) func(path string) []*node {
	return func(path string) []*node {
		keys := strings.Split(path, ".")
		if len(keys) < 3 {
			return nil
		}
		section, name, list := keys[0], keys[1], keys[2:]
		p, isProvider := d.Providers[name]
		switch {
		case section == "providers" && isProvider && (d.PresetOf(name) != "" || file.PresetOf(name) != ""):
			return itemsOf(d.presetBefore(name, treeOf(p), file.PresetOf(name)).at(list...))
		case section == "plans" && d.Plans[name] != nil:
			items := itemsOf(treeOf(d.Plans[name]).at(list...))
			var unnamed []*node // A second period makes the signals name the first.
			for _, entry := range items {
				unnamed = append(unnamed, entry.without("window"))
			}
			return slices.Concat(shippedTail(list[0], items), shippedTail(list[0], unnamed))
		}
		return nil
	}
}

// shippedTail returns the longest end of a plan's list that some release has shipped as that part of a plan.
func shippedTail(part string, items []*node) []*node {
	for i := range items {
		if strings.Contains(planVersions, " "+part+"="+digestOf(&node{kind: kindList, items: items[i:]})) {
			return items[i:]
		}
	}
	return nil
}
