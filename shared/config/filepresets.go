package config

import (
	"reflect"
	"slices"
)

// adoptBeforeSwitch updates the providers for which a file chooses another preset. The edit changes
// only what differs between the two presets of this release, which would leave a mix of versions.
// It also updates those that leave the file, so that an older preset does not pass for a command.
func adoptBeforeSwitch(base, next, current *Document) *Document {
	changed := slices.Concat(next.ChangedPresets(base), base.ChangedPresets(next))
	slices.Sort(changed)
	for _, name := range slices.Compact(changed) {
		preset := ""
		if current.PresetOf(name) == "" {
			preset = base.PresetOf(name)
		}
		adopted, _, err := current.AdoptPresets(map[string]string{name: preset})
		if err == nil { // Otherwise the provider is new, or has no preset to update.
			current = adopted
		}
	}
	return current
}

// recordFilePresets records the presets that an edit of a file has brought into d. base is nil if
// the old file is unknown.
func (d *Document) recordFilePresets(base, next *Document) {
	for name, p := range d.Providers {
		switched := base.PresetOf(name) != next.PresetOf(name)
		asInFile := next.PresetOf(name) != "" && reflect.DeepEqual(p, next.Providers[name])
		if switched || asInFile {
			d.record(name, next.presets[name])
		}
	}
}
