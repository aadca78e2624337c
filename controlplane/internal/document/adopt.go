package document

import (
	"maps"
	"slices"
	"strings"

	"apiproxy.internal/shared/config"
)

// Adopt returns the document with the catalog's newer settings for the plan and the provider of a
// name, or for all if it is empty. preset names that of a provider without a record. The error is
// config.Problems.
func Adopt(old *config.Document, name, preset string) (*config.Document, []config.Problem, error) {
	plans, presets, err := chooseAdopted(old, name, preset)
	if err != nil {
		return nil, nil, err
	}
	doc, err := old.AdoptPlans(plans)
	if err != nil {
		return nil, nil, err
	}
	doc, warnings, err := doc.AdoptPresets(presets)
	if err != nil || name != "" {
		return doc, warnings, err
	}
	for _, provider := range slices.Sorted(maps.Keys(doc.Providers)) {
		possible := doc.PossiblePresets(provider)
		if possible != nil {
			warnings = append(warnings, config.Problem{
				Path: "providers." + provider, Message: "was not updated, because its preset is not recorded",
				Remedy: "if that is " + strings.Join(possible, " or ") + ", run " + config.AdoptCommand(provider, possible),
			})
		}
	}
	return doc, warnings, nil
}

// chooseAdopted returns the plans to adopt, and the presets by provider.
func chooseAdopted(doc *config.Document, name, preset string) (plans []string, presets map[string]string, err error) {
	_, isProvider := doc.Providers[name]
	presets = map[string]string{}
	switch {
	case name == "" && preset != "":
		return nil, nil, config.Problems{{Path: "name", Message: "is missing", Remedy: "name the provider that has this preset"}}
	case name == "":
		for _, provider := range doc.OutdatedProviders() {
			presets[provider] = ""
		}
		return doc.OutdatedPlans(), presets, nil
	case doc.Plans[name] != nil && preset == "" && doc.PresetOf(name) == "":
		return []string{name}, nil, nil
	case !isProvider:
		return nil, nil, config.Problems{{Path: "name", Message: "there is no such plan or provider", Remedy: "apiproxy status lists the available updates"}}
	}
	presets[name] = preset
	used := []string{name, doc.Providers[name].Plan} // A preset's settings may depend on those of its plan.
	return slices.DeleteFunc(doc.OutdatedPlans(), func(plan string) bool { return !slices.Contains(used, plan) }), presets, nil
}

// Same reports whether two documents are equal, and have the same records of presets.
func Same(a, b *config.Document) bool { return a.Equal(b) && len(a.ChangedPresets(b)) == 0 }

// Changes is Diff. If only the records of presets differ, it shows those.
func Changes(from, to *config.Document) []Difference {
	all := append([]Difference{}, Diff(from, to)...)
	if len(all) > 0 || from == nil {
		return all
	}
	for _, name := range to.ChangedPresets(from) {
		d := Difference{Path: "providers." + name + ".preset"}
		before := from.PresetOf(name)
		after := to.PresetOf(name)
		if before == after {
			before += " (another version)"
		}
		if before != "" {
			d.Old = text(before)
		}
		if after != "" {
			d.New = text(after)
		}
		all = append(all, d)
	}
	return all
}
