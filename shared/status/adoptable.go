package status

import (
	"maps"
	"slices"

	"apiproxy.internal/shared/config"
)

// maxAdoptable bounds the list. The others appear when these have been adopted.
const maxAdoptable = 50

// Adoptable is a plan or a provider for which the controller's catalog has newer settings.
type Adoptable struct {
	Plan     string   `json:"plan,omitempty"`
	Provider string   `json:"provider,omitempty"`
	Preset   string   `json:"preset,omitempty" doc:"The provider's recorded preset."`
	Possible []string `json:"possible_presets,omitempty" doc:"Candidate presets for a provider without a recorded preset. Nothing is adopted until you choose one with apiproxy config adopt."`
	Command  string   `json:"command" doc:"The command that adopts the settings. It contains the placeholder PRESET if there are several candidates."`
}

// AdoptableIn lists what a configuration can adopt: plans, providers with a recorded preset, and
// then those without one.
func AdoptableIn(doc *config.Document) (all []Adoptable) {
	const command = "apiproxy config adopt"
	for _, name := range doc.OutdatedPlans() {
		all = append(all, Adoptable{Plan: name, Command: command})
	}
	for _, name := range doc.OutdatedProviders() {
		all = append(all, Adoptable{Provider: name, Preset: doc.PresetOf(name), Command: command})
	}
	for _, name := range slices.Sorted(maps.Keys(doc.Providers)) {
		if len(all) >= maxAdoptable {
			break
		}
		possible := doc.PossiblePresets(name)
		if possible != nil {
			all = append(all, Adoptable{Provider: name, Possible: possible, Command: config.AdoptCommand(name, possible)})
		}
	}
	return all[:min(len(all), maxAdoptable)]
}
