package config

import (
	"encoding/json"
	"maps"
	"math"
	"slices"
	"sync"
)

// PresetRecord says which version of a preset some providers were expanded from. It is stored
// beside the published document. What differs from it in a provider is the operator's own.
type PresetRecord struct {
	Preset    string          `json:"preset"`
	Providers []string        `json:"providers"`
	Values    json.RawMessage `json:"values" doc:"The preset, expanded to a provider configuration with all defaults."`
}

// presetVersion is the record of one provider. The zero value means that there is none.
type presetVersion struct {
	name   string
	values string // JSON
	zone   string // see zoneField
}

func newPresetVersion(name string, values *node) presetVersion {
	return presetVersion{name: name, values: string(values.appendJSON(nil)), zone: textOf(values.get(zoneField))}
}

// latestPresets expands each preset of the catalog once, when it is first used.
var latestPresets = sync.OnceValue(func() map[string]func() presetVersion {
	versions := map[string]func() presetVersion{}
	for name, preset := range catalog().presets {
		versions[name] = sync.OnceValue(func() presetVersion { return newPresetVersion(name, withZone(presetValues(preset), name)) })
	}
	return versions
})

// latestPreset needs a name that the catalog has.
func latestPreset(name string) presetVersion { return latestPresets()[name]() }

// presetValues writes a preset out as a document does, so that the two can be compared.
func presetValues(preset *node) *node { return treeOf(bindPreset(preset)).without("prefix") }

// tree returns the values with the defaults that were added since they were recorded.
func (v presetVersion) tree() *node {
	values, _ := parseText([]byte(v.values), published) // WithPresets has checked them.
	return presetValues(values)
}

// record sets the record of a provider, in a document that is not shared yet.
func (d *Document) record(provider string, version presetVersion) {
	if version.name == "" {
		delete(d.presets, provider)
		return
	}
	if d.presets == nil {
		d.presets = map[string]presetVersion{}
	}
	d.presets[provider] = version
}

// Presets returns the records of the document, in the order of their first providers.
func (d *Document) Presets() []PresetRecord {
	records := []PresetRecord{}
	places := map[presetVersion]int{}
	for _, provider := range d.providerNames() {
		version, recorded := d.presets[provider]
		if !recorded {
			continue
		}
		place, found := places[version]
		if !found {
			place = len(records)
			places[version] = place
			records = append(records, PresetRecord{Preset: version.name, Values: json.RawMessage(version.values)})
		}
		records[place].Providers = append(records[place].Providers, provider)
	}
	return records
}

// DecodePresets reads stored records. It ignores damaged ones, so that the document still applies.
func DecodePresets(text []byte) (records []PresetRecord) {
	if json.Unmarshal(text, &records) != nil {
		return nil
	}
	return records
}

// WithPresets returns the document with these records in place of its own. It skips damaged ones.
func (d *Document) WithPresets(records []PresetRecord) *Document {
	doc := *d
	doc.presets = nil
	for _, r := range records {
		values, problem := parseText(r.Values, published)
		if problem != nil || !values.has("upstream") {
			continue
		}
		version := newPresetVersion(r.Preset, values)
		for _, provider := range r.Providers {
			if _, exists := d.Providers[provider]; exists {
				doc.record(provider, version)
			}
		}
	}
	return &doc
}

// PresetOf returns the name of a provider's preset; empty if none is recorded.
func (d *Document) PresetOf(provider string) string { return d.presets[provider].name }

// ChangedPresets names the providers of d whose record is another one than in before, sorted.
func (d *Document) ChangedPresets(before *Document) []string {
	return slices.DeleteFunc(d.providerNames(), func(name string) bool { return d.presets[name] == before.presets[name] })
}

// InheritPresets returns d with the records of the document that it replaces, which may be nil.
// A published document is expanded, so an edited copy of it names no presets.
func (d *Document) InheritPresets(before *Document) *Document {
	if before == nil || len(before.presets)+len(d.endedGETs) == 0 {
		return d
	}
	doc := *d
	doc.presets = maps.Clone(d.presets)
	keyUsers := before.keyUsers()
	for name, p := range d.Providers {
		old, existed := before.Providers[name]
		switch {
		case d.PresetOf(name) != "":
		case !existed:
			original := before.originalOf(p, keyUsers[d.firstKey(p)])
			// Every preset has cache_ignore, which tells a copy from a provider that only shares the key.
			kept, isCopy := d.Providers[original]
			if !isCopy || slices.Equal(p.CacheIgnore, kept.CacheIgnore) {
				doc.record(name, before.presets[original])
			}
		case old.Upstream == p.Upstream || old.Auth.method() == p.Auth.method(): // Otherwise it is another API.
			doc.record(name, before.presets[name])
		}
	}
	doc.keepAbandonedGETs(before)
	return &doc
}

// maxOriginals bounds the providers with which a new one is compared.
const maxOriginals = 32

// originalOf names the provider of which p is a renamed version or a copy; empty if there is none.
// That is the most similar of those that use its key in the same way.
func (d *Document) originalOf(p Provider, keyUsers []string) string {
	original := ""
	least := math.MaxInt
	tree := treeOf(p)
	for _, name := range keyUsers[:min(len(keyUsers), maxOriginals)] {
		other := d.Providers[name]
		if other.Auth.method() != p.Auth.method() || other.Protocol != p.Protocol {
			continue
		}
		differences := distance(tree, treeOf(other))
		if differences < least {
			original = name
			least = differences
		}
	}
	return original
}

// keyUsers names the providers by the places of their keys.
func (d *Document) keyUsers() map[SecretRef][]string {
	users := map[SecretRef][]string{}
	for _, name := range d.providerNames() {
		for _, place := range d.keyPlaces(d.Providers[name]) {
			users[place] = append(users[place], name)
		}
	}
	return users
}

func (d *Document) firstKey(p Provider) SecretRef {
	places := d.keyPlaces(p)
	if len(places) == 0 {
		return SecretRef{}
	}
	return places[0]
}

func (d *Document) keyPlaces(p Provider) (places []SecretRef) {
	refs := []*SecretRef{p.Auth.Username, p.Auth.Value}
	for _, label := range sortedKeys(p.Accounts) {
		account := p.Accounts[label]
		if shared := d.Accounts[account.Use]; shared != nil {
			account = shared
		}
		for _, key := range account.Keys {
			refs = append(refs, key.Username, key.Value)
		}
	}
	for _, ref := range refs {
		if ref != nil {
			places = append(places, *ref)
		}
	}
	return places
}
