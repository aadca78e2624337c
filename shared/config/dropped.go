package config

import (
	"reflect"
	"slices"
	"strconv"
	"strings"
)

// These functions say what a file or a command has dropped from a preset or a built-in plan.

// The bounds of a list in a message.
const (
	maxDropped      = 10
	maxDroppedBytes = 100
)

// droppedByFile warns of what a file replaces. doc is the document that it has led to.
func (r *report) droppedByFile(written *node, doc *Document) {
	for _, f := range fieldsOf(written.get("plans")) {
		path := child("plans", f.key)
		base := f.value.get("extends")
		if base != nil && doc.Plans[f.key] != nil {
			r.suggestInheritedWindows(path, f.value, doc.Plans[f.key])
		}
		switch {
		case doc.Plans[f.key] == nil:
		case base == nil && catalog().plans[f.key] != nil:
			r.replacedPlan(f.key, f.value)
		case base != nil && catalog().plans[base.text] != nil:
			r.droppedEntries(path, listPaths(f.value), builtInFor(base.text, doc.Plans[f.key]), treeOf(doc.Plans[f.key]), nil)
			r.planNamedAfterProvider(f.key, base.text, doc)
		}
	}
	for _, f := range fieldsOf(written.get("providers")) {
		lists := slices.DeleteFunc(listPaths(f.value), func(list []string) bool {
			return slices.Contains(addedLists, list[0]) || catalog().presets[doc.PresetOf(f.key)].at(list...) == nil
		})
		if len(lists) > 0 {
			r.droppedEntries(child("providers", f.key), lists, doc.presets[f.key].tree(), treeOf(doc.Providers[f.key]), nil)
		}
	}
}

// planNamedAfterProvider warns of a plan whose name suggests that a provider has it.
func (r *report) planNamedAfterProvider(name, base string, doc *Document) {
	p, isProvider := doc.Providers[name]
	if isProvider && p.Plan == base && base != name && len(p.Accounts) == 0 {
		r.warn(child("plans", name), "does not apply to the provider "+name+", which has the plan "+base,
			"name it "+base+", or give the provider `plan: "+name+"`")
	}
}

// droppedByCommand warns of the built-in list entries that before has and after lacks.
func (r *report) droppedByCommand(before, after *Document) {
	for _, name := range sortedKeys(after.Plans) {
		if catalog().plans[name] != nil && !reflect.DeepEqual(before.Plans[name], after.Plans[name]) {
			original := builtInFor(name, after.Plans[name])
			r.droppedEntries(child("plans", name), listPaths(original), original, treeOf(after.Plans[name]), entryTree(before.Plans, name))
		}
	}
	for _, name := range after.providerNames() {
		preset := catalog().presets[after.PresetOf(name)]
		if preset == nil || reflect.DeepEqual(before.Providers[name], after.Providers[name]) {
			continue
		}
		was, is := entryTree(before.Providers, name), treeOf(after.Providers[name])
		if same(was, is) {
			continue
		}
		if before.presets[name] != after.presets[name] {
			was = nil
		}
		if !same(preset.at("auth", "type"), is.at("auth", "type")) {
			preset = preset.without("auth")
		}
		r.droppedEntries(child("providers", name), listPaths(preset), after.presets[name].tree(), is, was)
	}
}

// entryTree returns the tree of one entry, or nil if it is absent. That of a whole document is expensive.
func entryTree[T any](entries map[string]T, name string) *node {
	entry, exists := entries[name]
	if !exists {
		return nil
	}
	return treeOf(entry)
}

// listPaths returns the paths of the lists in an object, at any depth.
func listPaths(n *node) (paths [][]string) {
	for _, f := range n.fields {
		if f.value.kind == kindList {
			paths = append(paths, []string{f.key})
		}
		for _, below := range listPaths(f.value) {
			paths = append(paths, append([]string{f.key}, below...))
		}
	}
	return paths
}

// droppedEntries warns of the entries of original's lists that now lacks. If before is not nil,
// those that it lacked too are left out.
func (r *report) droppedEntries(path string, lists [][]string, original, now, before *node) {
	for _, list := range lists {
		var dropped []string
		for _, entry := range itemsOf(original.at(list...)) {
			had := before == nil || slices.ContainsFunc(itemsOf(before.at(list...)), entry.equal)
			if had && !slices.ContainsFunc(itemsOf(now.at(list...)), entry.equal) {
				dropped = append(dropped, string(entry.appendJSON(nil)))
			}
		}
		if dropped != nil {
			r.warn(path+"."+strings.Join(list, "."), "replaces the built-in list, and drops "+nameDropped(dropped), "to keep these entries, repeat them in your list")
		}
	}
}

func nameDropped(all []string) string {
	var named []string
	for _, text := range all[:min(len(all), maxDropped)] {
		if len(text) > maxDroppedBytes {
			text = strings.ToValidUTF8(text[:maxDroppedBytes], "") + "..."
		}
		named = append(named, text)
	}
	if len(all) > maxDropped {
		named = append(named, "and "+strconv.Itoa(len(all)-maxDropped)+" more")
	}
	return strings.Join(named, ", ")
}

// replacedPlan gives advice for an entry that has the name of a built-in plan and no extends.
func (r *report) replacedPlan(name string, entry *node) {
	dropped := missingFields("", catalog().plans[name], entry)
	if dropped == nil {
		return
	}
	path := child("plans", name)
	advice := "to change only what you write, add the line `extends: " + name + "` to " + path
	if i := slices.Index(dropped, "costs"); i >= 0 {
		dropped[i] = "costs (every request now costs 1)"
	}
	r.warn(path, "replaces the whole built-in plan, and drops "+nameDropped(dropped), advice)
	for i, p := range r.problems {
		if strings.HasPrefix(p.Path, path+".") && !r.broken[p.Path] {
			r.problems[i].Remedy += "; or, " + advice
		}
	}
}

// missingFields returns the paths that original has and own lacks.
func missingFields(path string, original, own *node) (paths []string) {
	for _, f := range original.fields {
		switch value := own.get(f.key); {
		case f.value.kind == kindNull:
		case value == nil:
			paths = append(paths, child(path, f.key))
		default:
			paths = append(paths, missingFields(child(path, f.key), f.value, value)...)
		}
	}
	return paths
}

// PlansWithoutPrices names the plans that have replaced a built-in plan and lack its prices, sorted.
// It leaves out older versions that get their prices when they are adopted.
func (d *Document) PlansWithoutPrices() (names []string) {
	for _, name := range sortedKeys(d.Plans) {
		plan := d.Plans[name]
		hasNone := len(plan.Costs) == 0 && plan.Actual == nil
		if hasNone && hasPrices(catalog().plans[name]) && !hasPrices(adopted(name, plan)) {
			names = append(names, name)
		}
	}
	return names
}

func hasPrices(plan *node) bool {
	return len(itemsOf(plan.get("costs"))) > 0 || plan.get("actual") != nil
}
