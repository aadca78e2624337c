package config

import "encoding/json"

// PatchToPreset returns the value of a merge patch that gives a setting of a provider or a built-in
// plan its original value. It is nil if the preset or the plan has no value at that path.
func (d *Document) PatchToPreset(path []string) (patch json.RawMessage, differs bool) {
	if len(path) < 3 {
		return nil, false
	}
	section, name, setting := path[0], path[1], path[2:]
	current := d.tree().get(section).get(name)
	var original *node
	switch {
	case current == nil:
	case section == "plans" && builtInPlan(name) != nil:
		original = treeOf(builtInPlan(name))
	case section == "providers" && d.PresetOf(name) != "":
		original = d.presets[name].tree()
		own := ownFields(current, original).withoutNested(setting)
		original = fitAuth(fitWebSocket(original, own), own)
	}
	for _, key := range setting {
		current = current.get(key)
		original = original.get(key)
	}
	if original == nil {
		return nil, false
	}
	return replacingPatch(current, original).appendJSON(nil), !same(current, original)
}

func (n *node) withoutNested(path []string) *node {
	inner := n.get(path[0])
	if len(path) == 1 || inner == nil {
		return n.without(path[0])
	}
	return n.with(path[0], inner.withoutNested(path[1:]))
}

// replacingPatch is the merge patch that turns one value into another. Either is nil if it is absent.
func replacingPatch(from, to *node) *node {
	if to == nil {
		return &node{kind: kindNull}
	}
	if isObject(from) && isObject(to) {
		for _, f := range from.fields {
			to = to.with(f.key, replacingPatch(f.value, to.get(f.key)))
		}
	}
	return to
}
