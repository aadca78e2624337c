package config

import (
	"reflect"
	"slices"
	"strconv"
	"strings"
)

// maxExtending bounds how much a short file can grow when its plans are written out.
const maxExtending = 100

// planExpander writes out the plans of one document that extend another plan.
type planExpander struct {
	*report
	written  *node
	expanded map[string]*node // nil for a plan whose base is unknown
}

// expandPlans runs at input, so a published document has no extends and every release reads it.
// It returns nil if too many plans use extends.
func (r *report) expandPlans(tree *node) *node {
	written := tree.get("plans")
	if written == nil {
		return tree
	}
	extending := slices.DeleteFunc(slices.Clone(written.fields), func(f field) bool { return !f.value.has("extends") })
	if len(extending) > maxExtending {
		f := extending[maxExtending]
		path := child(child("plans", f.key), "extends")
		r.lines[path] = f.value.get("extends").line
		r.refuse(path, "more than "+strconv.Itoa(maxExtending)+" plans use extends", "use fewer plans")
		return nil
	}
	e := planExpander{report: r, written: written, expanded: map[string]*node{}}
	plans := *written
	plans.fields = slices.Clone(written.fields)
	for i, f := range written.fields {
		if !f.value.has("extends") {
			continue
		}
		if plan := e.plan(f.key, nil); plan != nil {
			plans.fields[i].value = plan
		} else {
			r.broken[child("plans", f.key)] = true // Otherwise all that it inherits would be reported as missing.
		}
	}
	return tree.with("plans", &plans)
}

// plan returns an entry of the document, written out. chain names the entries that wait for it.
func (e planExpander) plan(name string, chain []string) *node {
	own := e.written.get(name)
	if !own.has("extends") {
		return own
	}
	plan, isKnown := e.expanded[name]
	if isKnown {
		return plan
	}
	e.expanded[name] = nil
	if base := e.base(name, append(chain, name)); base != nil {
		e.expanded[name] = patched(withoutMethodWindows(base, own), own.without("extends"))
	}
	return e.expanded[name]
}

// withoutMethodWindows removes the windows that limit only some methods from the base of a plan that
// replaces the prices and does not name these windows. Every request would be charged to them.
func withoutMethodWindows(base, own *node) *node {
	rules := itemsOf(base.get("costs"))
	if len(rules) == 0 || len(itemsOf(own.get("costs"))) == 0 || !base.has("windows") {
		return base
	}
	for _, window := range methodWindows {
		isNamed := func(rule *node) bool { return rule.has(window) }
		isKept := own.at("windows", window) != nil || slices.ContainsFunc(own.get("costs").items, isNamed)
		if !isKept && isNamed(rules[len(rules)-1]) {
			base = base.with("windows", base.get("windows").without(window))
		}
	}
	return base
}

// methodWindows are those of helius-free, which release 0.6.0 did not have.
var methodWindows = []string{"das", "programs", "sends"}

// base returns the plan that an entry extends, or reports why there is none.
func (e planExpander) base(name string, chain []string) *node {
	path := child(child("plans", name), "extends")
	given := e.written.at(name, "extends")
	var base string
	binder{e.report}.value(path, given, reflect.ValueOf(&base).Elem(), "")
	builtIn := catalog().plans[base]
	switch {
	case builtIn != nil && (base == name || !e.written.has(base)):
		return builtIn.onLine(given.line)
	case slices.Contains(chain, base):
		var loop []string
		for _, link := range append(chain[slices.Index(chain, base):], base) {
			loop = append(loop, child("", link))
		}
		e.refuse(path, "forms a loop: "+strings.Join(loop, " extends "), "extend a built-in plan, or one that is written out")
	case e.written.has(base):
		return e.plan(base, chain)
	default:
		e.unknown(path, "plan", base, func() []string { return append(builtInNames(), keysOf(e.written.without(name), nil)...) })
	}
	return nil
}

// suggestInheritedWindows corrects the advice for an incomplete window whose name is close to an
// inherited one, because the entry most likely meant to change that window.
func (r *report) suggestInheritedWindows(path string, entry *node, plan *Plan) {
	own := entry.get("windows")
	if own == nil || len(r.problems) >= maxSuggested {
		return
	}
	inherited := slices.DeleteFunc(plan.WindowNames(), own.has)
	for _, f := range own.fields {
		similar := Nearest(f.key, inherited)
		if similar == "" {
			continue
		}
		at := child(child(path, "windows"), f.key)
		for i, p := range r.problems {
			if strings.HasPrefix(p.Path, at+".") && p.Message == "is missing" {
				r.problems[i].Remedy = "did you mean the window " + child("", similar) + "? A new window needs both limit and per"
			}
		}
	}
}

// patched is overlay in which null removes a field, as in a merge patch. A key with nothing after
// it removes nothing, because that is what remains when its lines are commented out.
func patched(base, own *node) *node {
	if !isObject(base) || !isObject(own) {
		return own
	}
	for _, f := range base.fields {
		i := slices.IndexFunc(own.fields, func(given field) bool { return given.key == f.key })
		if i < 0 || own.fields[i].value.omitted {
			own = own.with(f.key, f.value)
		} else {
			own = own.with(f.key, patched(f.value, own.fields[i].value))
		}
	}
	return own
}

// shortPlan writes a plan as its difference from the built-in plan of its name. A plan with
// another name extends a built-in one only if that saves more than half of its text.
func shortPlan(name string, plan *node) *node {
	extending := func(base string) *node {
		original := treeOf(builtInPlan(base))
		entry := (&node{kind: kindObject}).with("extends", &node{kind: kindString, text: base})
		entry.fields = append(entry.fields, ownFields(replacingPatch(original, plan), original).fields...)
		return entry
	}
	if catalog().plans[name] != nil {
		return extending(name)
	}
	best := plan
	least := len(plan.appendJSON(nil)) / 2
	for _, base := range sortedKeys(catalog().plans) {
		entry := extending(base)
		if size := len(entry.appendJSON(nil)); size < least {
			best = entry
			least = size
		}
	}
	return best
}
