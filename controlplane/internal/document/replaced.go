package document

import (
	"encoding/json"
	"maps"
	"reflect"
	"slices"

	"apiproxy.internal/shared/config"
)

// replacedByPresets warns of each value of the operator's that a preset in the patch has replaced.
// patched is the document before its presets were written out. Without a record, every value may be the operator's.
func replacedByPresets(old, merged *config.Document, patch, patched []byte) (warnings []config.Problem) {
	changes := providersOf(patch)
	maps.DeleteFunc(changes, func(_ string, change any) bool { return membersOf(change)["preset"] == nil })
	if len(changes) == 0 {
		return nil
	}
	recorded := map[string]any{}
	for _, record := range old.Presets() {
		values := decodeObject(record.Values)
		for _, name := range record.Providers {
			recorded[name] = values
		}
	}
	all := settingVersions{
		before: providersOf(old.JSON()), after: providersOf(merged.JSON()),
		preset: recorded, patch: changes, patched: providersOf(patched),
	}
	for _, name := range slices.Sorted(maps.Keys(changes)) {
		for _, path := range all.member(name).replaced("providers." + name) {
			warnings = append(warnings, config.Problem{Path: path, Message: "the preset replaces your value", Remedy: "to keep your value, set it again"})
		}
	}
	return warnings
}

// settingVersions has one setting as decoded JSON. It is nil where it is absent.
type settingVersions struct{ before, after, preset, patch, patched any }

func (v settingVersions) member(key string) settingVersions {
	return settingVersions{
		before: membersOf(v.before)[key], after: membersOf(v.after)[key],
		preset: membersOf(v.preset)[key], patch: membersOf(v.patch)[key], patched: membersOf(v.patched)[key],
	}
}

// replaced returns the paths of the custom values that have changed although the patch does not name them.
func (v settingVersions) replaced(path string) (paths []string) {
	if reflect.DeepEqual(v.before, v.after) || reflect.DeepEqual(v.before, v.preset) {
		return nil
	}
	members := membersOf(v.before)
	if members == nil && v.patched == nil {
		return []string{path}
	}
	for _, key := range slices.Sorted(maps.Keys(members)) {
		change, isNamed := membersOf(v.patch)[key]
		if !isNamed || change != nil {
			paths = append(paths, v.member(key).replaced(path+"."+key)...)
		}
	}
	return paths
}

func membersOf(value any) map[string]any {
	members, _ := value.(map[string]any)
	return members
}

func providersOf(document []byte) map[string]any {
	return membersOf(decodeObject(document)["providers"])
}

func decodeObject(text []byte) (members map[string]any) {
	_ = json.Unmarshal(text, &members) // It has been parsed before.
	return members
}
