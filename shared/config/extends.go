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
	scratch  *report          // for values that are needed before the document is read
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
	e := planExpander{report: r, written: written, expanded: map[string]*node{}, scratch: newReport()}
	e.scratch.lookup = r.lookup
	plans := *written
	plans.fields = slices.Clone(written.fields)
	room := published.size
	for i, f := range written.fields {
		if !isObject(f.value) || (!f.value.has("extends") && catalog().plans[f.key] == nil && r.patch.at("plans", f.key) == nil) {
			continue
		}
		if plan := e.plan(f.key, nil); plan != nil {
			plans.fields[i].value = plan
			room -= plan.textSize()
		} else {
			r.broken[child("plans", f.key)] = true // Otherwise all that it inherits would be reported as missing.
		}
		if room < 0 {
			r.problems = Problems{*submitted.tooLarge("with its plans written out, ", f.line)}
			return nil
		}
	}
	return tree.with("plans", &plans)
}

// plan returns an entry of the document, written out. chain names the entries that wait for it.
func (e planExpander) plan(name string, chain []string) *node {
	plan, isKnown := e.expanded[name]
	if isKnown {
		return plan
	}
	own := e.written.get(name)
	e.expanded[name] = nil
	if own.get("extends") == nil {
		e.expanded[name] = e.planWithoutExtends(name, own)
	} else if base := e.base(name, append(chain, name)); base != nil {
		e.expanded[name] = e.extended(base, own.without("extends"))
	}
	return e.expanded[name]
}

// planWithoutExtends lets a new plan with a built-in name extend that plan. One that states its unit, as each
// copy of a published plan does, gets only the prices, or a window that was removed would come back.
func (e planExpander) planWithoutExtends(name string, own *node) *node {
	builtIn, before := catalog().plans[name], e.plansBefore[name]
	switch {
	case e.published || !isObject(own):
		return own
	case before != nil:
		return e.patchedPlan(name, own)
	case builtIn == nil:
		return own
	}
	e.builtInBases[name] = name
	if own.has("unit") {
		if e.keepsCosts(name, own) {
			return own
		}
		return e.withPricesOf(builtIn.onLine(own.line), own)
	}
	for _, f := range fieldsOf(own.get("windows")) { // A whole window takes no shape or burst that might not fit it.
		if f.value.has("limit") && f.value.has("per") {
			builtIn = builtIn.with("windows", builtIn.get("windows").without(f.key))
		}
	}
	return e.extended(builtIn.onLine(own.line), own)
}

// keepsCosts reports whether a plan has the cost rules of the one that it replaces.
func (e planExpander) keepsCosts(name string, plan *node) bool {
	replaced := e.plansReplaced[name]
	return replaced != nil && plan.has("costs") && treeOf(replaced.Costs).equal(treeOf(storedValue[[]Cost](plan.get("costs"))))
}

// patchedPlan completes the lists that a command has written in a stored plan.
func (e planExpander) patchedPlan(name string, plan *node) *node {
	hasCosts, hasSignals := e.patch.at("plans", name, "costs") != nil, e.patch.at("plans", name, "signals") != nil
	if !hasCosts && !hasSignals {
		return plan
	}
	origin := builtInOrigin(name, e.plansBefore[name])
	if origin != nil && hasCosts {
		plan = e.withPricesOf(origin, plan)
	}
	if origin != nil && hasSignals {
		plan = e.withSignalsOf(origin, plan)
	}
	return plan
}

// base returns the plan that an entry extends, or reports why there is none.
func (e planExpander) base(name string, chain []string) *node {
	path := child(child("plans", name), "extends")
	given := e.written.at(name, "extends")
	var base string
	binder{e.report}.value(path, given, reflect.ValueOf(&base).Elem(), "")
	builtIn := catalog().plans[base]
	switch {
	case builtIn != nil && (base == name || !e.written.has(base)):
		e.builtInBases[name] = base
		return builtIn.onLine(given.line)
	case slices.Contains(chain, base):
		var loop []string
		for _, link := range append(chain[slices.Index(chain, base):], base) {
			loop = append(loop, child("", link))
		}
		e.refuse(path, "forms a loop: "+strings.Join(loop, " extends "), "extend a built-in plan, or one that is written out")
	case e.written.has(base):
		plan := e.plan(base, chain)
		e.builtInBases[name] = e.builtInBases[base]
		return plan
	default:
		e.unknown(path, "plan", base, func() []string { return append(builtInNames(), keysOf(e.written.without(name), nil)...) })
	}
	return nil
}

// adviseOnPlans gives the advice that needs the plans as a file has written them. doc is the document that it has led to.
func (r *report) adviseOnPlans(written *node, doc *Document) {
	for _, f := range fieldsOf(written.get("plans")) {
		path, base := child("plans", f.key), textOf(f.value.get("extends"))
		if doc.Plans[f.key] != nil && (base != "" || catalog().plans[f.key] != nil) {
			r.suggestInheritedWindows(path, f.value, doc.Plans[f.key])
		}
		p, isProvider := doc.Providers[f.key]
		if isProvider && catalog().plans[base] != nil && p.Plan == base && base != f.key && len(p.Accounts) == 0 {
			r.warn(path, "does not apply to the provider "+f.key+", which has the plan "+base,
				"name it "+base+", or give the provider `plan: "+f.key+"`")
		}
	}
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
		for _, key := range []string{"costs", "signals"} {
			isBuiltIn := func(n *node) bool { return slices.ContainsFunc(itemsOf(original.get(key)), n.equal) }
			if own := slices.DeleteFunc(slices.Clone(itemsOf(entry.get(key))), isBuiltIn); len(own) > 0 {
				entry = entry.with(key, &node{kind: kindList, items: own})
			}
		}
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
