package config

import "slices"

// presetZones has the time zone of each preset whose vendor does not end its days at midnight UTC.
var presetZones = map[string]string{"google-maps": "America/Los_Angeles"}

// withPresetZones is withPresetZone for each provider that names a preset.
func withPresetZones(tree *node) *node {
	for _, f := range fieldsOf(tree.get("providers")) {
		tree = withPresetZone(tree, f.key, cleanPreset(textOf(f.value.get("preset"))))
	}
	return tree
}

// withPresetZone gives the preset's zone to each account of a provider that states none. A zone belongs to
// an account, and a preset cannot know the names of the accounts.
func withPresetZone(tree *node, name, preset string) *node {
	zone, provider := presetZones[preset], tree.at("providers", name)
	if zone == "" || (provider.has("plan") && textOf(provider.get("plan")) == "") {
		return tree
	}
	if provider.get("accounts") == nil {
		tree = tree.withAt(&node{kind: kindObject, line: provider.line}, "providers", name, "accounts", DefaultAccount)
	}
	for _, account := range fieldsOf(tree.at("providers", name, "accounts")) {
		path := []string{"providers", name, "accounts", account.key}
		if shared := account.value.get("use"); shared != nil {
			path = []string{"accounts", shared.text}
		}
		if lacksZone(tree.at(path...)) {
			tree = tree.withAt(&node{kind: kindString, text: zone, line: provider.line}, slices.Concat(path, []string{"renews", "zone"})...)
		}
	}
	return tree
}

// lacksZone is false for a malformed account, which validation has to see as it was written.
func lacksZone(account *node) bool {
	renews := account.get("renews")
	return isObject(account) && (renews == nil || (isObject(renews) && !renews.has("zone")))
}
