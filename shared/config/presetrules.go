package config

import (
	"slices"
)

// addedLists are the lists in which a file's entries come before the preset's. The preset's entries
// say what must be fresh, so a rule for one more route must not remove them.
var addedLists = []string{"cache_bypass", "cache_lifetimes"}

// addPresetRules completes the addedLists that a file has written beside a preset.
func (d *Document) addPresetRules(written *node) {
	for _, f := range fieldsOf(written.get("providers")) {
		if d.PresetOf(f.key) == "" || !slices.ContainsFunc(addedLists, f.value.has) {
			continue
		}
		p := d.Providers[f.key]
		preset := presetProvider(d.PresetOf(f.key))
		p.CacheBypass = ownFirst(p.CacheBypass, preset.CacheBypass)
		p.CacheLifetimes = ownFirst(p.CacheLifetimes, preset.CacheLifetimes)
		d.Providers[f.key] = p
	}
}

// ownFirst joins two lists without repeating an entry. An empty own list means none.
func ownFirst[T any](own, preset []T) []T {
	if len(own) == 0 {
		return own
	}
	var all []T
	seen := map[string]bool{}
	for _, entry := range slices.Concat(own, preset) {
		text, _ := encode(entry) // No type of a document can fail to encode.
		if !seen[string(text)] {
			all = append(all, entry)
		}
		seen[string(text)] = true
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
	for _, key := range addedLists {
		items := ownEntries(provider.get(key), preset.get(key))
		if items == nil {
			items = itemsOf(provider.get(key))
		}
		provider = provider.with(key, &node{kind: kindList, items: items})
	}
	return provider
}

// withRulesOf exchanges the entries of an old preset for those of the next, where own entries precede them.
func withRulesOf(provider, old, next *node) *node {
	for _, key := range addedLists {
		own := ownEntries(provider.get(key), old.get(key))
		if own == nil {
			continue
		}
		added := slices.DeleteFunc(slices.Clone(itemsOf(next.get(key))), func(n *node) bool { return slices.ContainsFunc(own, n.equal) })
		provider = provider.with(key, &node{kind: kindList, items: slices.Concat(own, added)})
	}
	return provider
}
