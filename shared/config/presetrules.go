package config

import (
	"reflect"
	"slices"
)

// addedLists are the paths of the lists in which an operator's entries come before the preset's. The preset's
// entries say what must be fresh or kept apart, so a rule for one more route must not remove them. A list that
// permits something, such as cache_ignore, is replaced.
var addedLists = [][]string{
	{"cache_bypass"}, {"cache_lifetimes"}, {"cache_refreshes"}, {"cache_items"}, {"cache_key", "add"}, {"request_fields", "drop"}, {"signals"},
}

// addPresetRules completes the addedLists that a file or a patch has written at a provider with a preset.
func (d *Document) addPresetRules(written *node) {
	for _, f := range fieldsOf(written.get("providers")) {
		p, exists := d.Providers[f.key]
		isWritten := func(list []string) bool { return len(itemsOf(f.value.at(list...))) > 0 }
		if !exists || d.PresetOf(f.key) == "" || !slices.ContainsFunc(addedLists, isWritten) {
			continue
		}
		provider, preset := treeOf(p), d.presets[f.key].tree()
		for _, list := range addedLists {
			if isWritten(list) && preset.at(list...) != nil {
				provider = provider.withAt(ownFirst(itemsOf(provider.at(list...)), preset.at(list...).items), list...)
			}
		}
		binder{storedReport()}.value("", provider, reflect.ValueOf(&p).Elem(), "")
		d.Providers[f.key] = p
	}
}

// ownFirst joins two lists without repeating an entry.
func ownFirst(own, preset []*node) *node {
	all, seen := &node{kind: kindList}, map[string]bool{}
	for _, entry := range slices.Concat(own, preset) {
		text := string(entry.appendJSON(nil))
		if !seen[text] {
			all.items = append(all.items, entry)
		}
		seen[text] = true
	}
	return all
}

// ownEntries returns what a list has before the preset's entries; nil unless it ends with them.
func ownEntries(list, preset *node) []*node {
	items, stock := itemsOf(list), itemsOf(preset)
	own := len(items) - len(stock)
	if own <= 0 || len(stock) == 0 || !slices.EqualFunc(items[own:], stock, same) {
		return nil
	}
	return items[:own]
}

// withoutPresetRules is the reverse of addPresetRules, as far as that is possible.
func withoutPresetRules(provider, preset *node) *node {
	for _, list := range addedLists {
		items := ownEntries(provider.at(list...), preset.at(list...))
		if items == nil {
			items = itemsOf(provider.at(list...))
		}
		if preset.at(list...) != nil {
			provider = provider.withAt(&node{kind: kindList, items: items}, list...)
		}
	}
	return provider
}

// withRulesOf exchanges the entries of an old preset for those of the next, where own entries precede them.
func withRulesOf(provider, old, next *node) *node {
	for _, list := range addedLists {
		if own := ownEntries(provider.at(list...), old.at(list...)); own != nil {
			provider = provider.withAt(ownFirst(own, itemsOf(next.at(list...))), list...)
		}
	}
	return provider
}
