package config

import (
	"slices"
	"strings"
)

// OutdatedProviders names the providers that the catalog's version of their recorded preset would
// change, sorted.
func (d *Document) OutdatedProviders() (names []string) {
	for _, r := range d.Presets() {
		version := d.presets[r.Providers[0]]
		if catalog().presets[r.Preset] == nil || version == latestPreset(r.Preset) {
			continue
		}
		base := version.tree()
		for _, name := range r.Providers {
			if isOutdated(treeOf(d.Providers[name]), base, r.Preset) {
				names = append(names, name)
			}
		}
	}
	slices.Sort(names)
	return names
}

func isOutdated(provider, base *node, preset string) bool {
	merged, _ := adoptPreset(provider, base, preset)
	return distance(provider, merged) > 0
}

// AdoptPresets returns the document with the catalog's version of some providers' presets. presets
// has the name of each one's preset, or "" for the recorded one. A value or list that the operator
// has changed stays; the warnings name those that the catalog has changed too. The error is Problems.
func (d *Document) AdoptPresets(presets map[string]string) (doc *Document, warnings []Problem, err error) {
	tree := d.tree()
	providers := tree.get("providers")
	versions := map[string]presetVersion{}
	for _, name := range sortedKeys(presets) {
		base, err := d.adoptionBase(name, cleanPreset(presets[name]))
		if err != nil {
			return nil, nil, err
		}
		merged, kept := adoptPreset(providers.get(name), base.tree(), base.name)
		providers = providers.with(name, merged)
		versions[name] = latestPreset(base.name)
		if presets[name] != "" && d.Providers[name].Plan != stockProviders()[base.name].Plan {
			kept = append(kept, Problem{Path: "plan", Message: "differs from the preset's plan and is kept", Remedy: "apiproxy providers set changes it"})
		}
		for _, w := range kept {
			w.Path = child("providers", name) + "." + w.Path
			warnings = append(warnings, w)
		}
	}
	doc, _, err = d.ParseRevised(tree.with("providers", providers).appendJSON(nil))
	if err != nil {
		return nil, nil, withoutLines(err)
	}
	for name, version := range versions {
		doc.record(name, version)
	}
	return doc, warnings, nil
}

// adoptionBase returns the version of a preset that a provider was expanded from.
func (d *Document) adoptionBase(provider, preset string) (presetVersion, error) {
	refuse := func(message, remedy string) (presetVersion, error) {
		return presetVersion{}, Problems{{Path: child("providers", provider), Message: message, Remedy: remedy}}
	}
	p, exists := d.Providers[provider]
	recorded := d.presets[provider]
	known := catalog().presets[recorded.name] != nil
	switch {
	case !exists:
		return refuse("there is no such provider", "see apiproxy providers list")
	case known && (preset == "" || preset == recorded.name):
		return recorded, nil
	case preset == "":
		return refuse("its preset is not recorded", "name it: apiproxy config adopt "+provider+" preset=PRESET")
	case catalog().presets[preset] == nil:
		return refuse("there is no such preset", "see apiproxy providers list --catalog")
	}
	change := "to change the preset, run apiproxy providers set " + provider + " preset=" + preset
	if known {
		return refuse("has the preset "+recorded.name, change)
	}
	similar := d.similarPresets(provider)
	if similar != nil && !slices.Contains(similar, preset) {
		return refuse("does not resemble the preset "+preset, "name one of: "+strings.Join(similar, " ")+"; "+change)
	}
	return newPresetVersion(preset, closestVersion(treeOf(p), preset)), nil
}

// adoptPreset makes the catalog's changes since base in a provider.
func adoptPreset(provider, base *node, preset string) (merged *node, kept []Problem) {
	own := ownFields(provider, base)
	latest := presetValues(catalog().presets[preset])
	fit := func(values *node) *node { return fitAuth(fitWebSocket(values, own), own) }
	var m presetMerger
	exchanged := withRulesOf(provider, base, latest)
	for _, list := range addedLists {
		if ownEntries(provider.at(list...), base.at(list...)) != nil && latest.at(list...) != nil { // It is merged already.
			base = base.withAt(latest.at(list...), list...)
		}
	}
	provider = exchanged
	merged = m.merge("", provider, fit(base), fit(latest))
	return merged, m.kept
}

// ownFields returns the fields of an object that base lacks, or has with another value.
func ownFields(n, base *node) *node {
	own := &node{kind: kindObject}
	for _, f := range n.fields {
		switch {
		case same(f.value, base.get(f.key)):
		case isObject(f.value):
			own = own.with(f.key, ownFields(f.value, base.get(f.key)))
		default:
			own = own.with(f.key, f.value)
		}
	}
	return own
}

// presetMerger collects the operator's values that stand against a change of the catalog.
type presetMerger struct{ kept []Problem }

// merge is a three-way merge in which have wins. Each value is nil where it is absent.
func (m *presetMerger) merge(path string, have, base, latest *node) *node {
	switch {
	case same(base, latest), same(have, latest):
		return have
	case same(have, base):
		return latest
	case isObject(have) && isObject(latest):
		for _, key := range keysOf(base, latest) {
			value := m.merge(child(path, key), have.get(key), base.get(key), latest.get(key))
			if value == nil {
				have = have.without(key)
			} else {
				have = have.with(key, value)
			}
		}
	case latest != nil:
		m.kept = append(m.kept, Problem{Path: path, Message: "your custom value is kept", Remedy: "compare it with the preset's new one: " + string(latest.appendJSON(nil))})
	}
	return have
}

// distance counts the values in which two trees differ. A list is one value.
func distance(a, b *node) (count int) {
	if isObject(a) && isObject(b) {
		for _, key := range keysOf(a, b) {
			count += distance(a.get(key), b.get(key))
		}
		return count
	}
	if same(a, b) {
		return 0
	}
	return 1
}

func isObject(n *node) bool { return n != nil && n.kind == kindObject }

// keysOf returns the keys that either object has, sorted.
func keysOf(a, b *node) (keys []string) {
	for _, f := range slices.Concat(fieldsOf(a), fieldsOf(b)) {
		keys = append(keys, f.key)
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}
