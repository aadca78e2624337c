package config

// PatchBase is the JSON to which a merge patch, itself JSON, is applied. It lacks the values that
// follow from what the patch changes, so that reading the result supplies them anew.
func (d *Document) PatchBase(patch []byte) []byte {
	changes, p := parseText(patch, submitted)
	if p != nil {
		return d.JSON()
	}
	tree := d.tree()
	for _, path := range windowPaths(changes) {
		if window := tree.at(path...); window != nil && outgrowsShape(window, changes.at(path...)) {
			*window = *window.without("shape")
		}
	}
	for _, f := range tree.get("providers").fields {
		change := changes.at("providers", f.key)
		if change == nil {
			continue
		}
		if outgrowsCacheMode(f.value, change) {
			*f.value = *f.value.without("cache_mode")
		}
		if name := change.get("preset"); name != nil {
			d.clearForPreset(f, cleanPreset(name.text))
		}
	}
	return tree.appendJSON(nil)
}
