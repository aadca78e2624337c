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
		own := ownFields(current, original)
		parent, last := setting[:len(setting)-1], setting[len(setting)-1]
		if object := own.at(parent...); object != nil {
			own = own.withAt(object.without(last), parent...)
		}
		original = fitAuth(fitWebSocket(original, own), own)
	}
	current = current.at(setting...)
	original = original.at(setting...)
	if original == nil {
		return nil, false
	}
	return replacingPatch(current, original).appendJSON(nil), !same(current, original)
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
