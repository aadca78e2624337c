package config

import (
	"reflect"
	"slices"
)

// WithBuiltInsFor returns the document without those settings from the catalog that a schema
// level does not have, and their paths. The operator did not write them, so they must not
// block a change during an upgrade.
func (d *Document) WithBuiltInsFor(level int) (doc *Document, withheld []string) {
	return currentSchema().withBuiltInsFor(d, level)
}

func (s schema) withBuiltInsFor(d *Document, level int) (doc *Document, withheld []string) {
	tree, presets := d.tree(), presetTrees()
	s.omitDefaults("", tree, func(string) {})
	for _, section := range tree.fields {
		for _, f := range section.value.fields {
			var originals []*node
			switch {
			case s.since(section.key) > level:
			case section.key == "plans" && reflect.DeepEqual(d.Plans[f.key], builtInPlan(f.key)):
				originals = []*node{treeOf(builtInPlan(f.key))}
			case section.key == "plans":
				originals = []*node{stockMethodLists()}
			case section.key == "providers":
				originals = presets[d.Providers[f.key].Auth.method()]
				if d.PresetOf(f.key) != "" {
					originals = append(withholdable(d.presets[f.key].tree()), originals...)
				}
			}
			for _, original := range originals {
				withheld = append(withheld, s.withhold(child(section.key, f.key), section.key+".*", f.value, original, level)...)
			}
		}
	}
	if withheld == nil {
		return d, nil
	}
	doc, _, err := ParsePublished(tree.appendJSON(nil))
	if err != nil {
		return d, nil // the rest depends on these fields
	}
	for name, version := range d.presets {
		doc.record(name, s.withheldVersion(version, level, treeOf(d.Providers[name]), treeOf(doc.Providers[name])))
	}
	return doc, withheld
}

// stockMethodLists is a plan of the catalog's rules with rpc_methods, which a plan with extends inherits.
func stockMethodLists() *node {
	var rules []Cost
	for _, name := range builtInNames() {
		rules = append(rules, slices.DeleteFunc(builtInPlan(name).Costs, func(c Cost) bool { return len(c.RPCMethods) == 0 })...)
	}
	return (&node{kind: kindObject}).with("costs", treeOf(&Plan{Costs: rules}).get("costs"))
}

// withheldVersion removes from a record what its provider has lost between before and after.
// Otherwise the loss would count as the operator's own change, and could not be adopted.
func (s schema) withheldVersion(version presetVersion, level int, before, after *node) presetVersion {
	values := version.tree()
	readable := s.presetFor(values, level)
	for _, f := range before.fields {
		if !same(f.value, after.get(f.key)) {
			values = values.withFieldOf(readable, f.key)
		}
	}
	return newPresetVersion(version.name, values)
}

// presetFor returns the values of a preset without those that a level cannot read.
func (s schema) presetFor(values *node, level int) *node {
	readable := values.onLine(0) // withhold changes its tree.
	s.withhold("", "providers.*", readable, values.without("plan"), level)
	return presetValues(readable)
}

// presetTrees groups the shipped presets by how they send the key. A provider may have no record,
// and that is what overrides of host, secret and timeouts leave as it is.
func presetTrees() map[Auth][]*node {
	trees := map[Auth][]*node{}
	for _, name := range Catalog() {
		method := stockProviders()[name].Auth.method()
		for _, values := range slices.Backward(shippedPresets()[name]) {
			trees[method] = append(trees[method], withholdable(values)...)
		}
	}
	return trees
}

// withholdable returns the forms in which a provider can have the values of a preset.
func withholdable(values *node) []*node {
	values = values.without("plan") // A quota is never left out.
	forms := []*node{values}
	if w := values.get("websocket"); w != nil { // as fitWebSocket leaves it for another host or auth
		for _, fitted := range []*node{w.without("upstream"), w.without("auth"), w.without("upstream", "auth")} {
			forms = append(forms, (&node{kind: kindObject}).with("websocket", fitted))
		}
	}
	return forms
}

func (a Auth) method() Auth {
	return Auth{Type: a.Type, Header: a.Header, Param: a.Param, Template: a.Template}
}

// withhold removes from n what a level cannot read and original has too. Of a list it removes
// whole items: a rule without one of its conditions is another rule.
func (s schema) withhold(path, pattern string, n, original *node, level int) (paths []string) {
	var kept []*node
	for i, element := range n.items {
		if s.unreadable("", pattern, element, level) != nil && slices.ContainsFunc(original.items, element.equal) {
			paths = append(paths, item(path, i))
		} else {
			kept = append(kept, element)
		}
	}
	n.items = kept
	n.fields = slices.DeleteFunc(n.fields, func(f field) bool {
		at, stock := s.below(pattern, f.key), original.get(f.key)
		switch {
		case stock == nil:
		case s.levelOf(at, f.value) <= level:
			paths = append(paths, s.withhold(child(path, f.key), at, f.value, stock, level)...)
		case f.value.equal(stock):
			paths = append(paths, child(path, f.key))
			return true
		}
		return false
	})
	return paths
}
