package statusview

import (
	"slices"
	"strings"
)

// adoptionNotes say what the catalog has newer settings for.
func (lang *language) adoptionNotes(p *Page) (found []note) {
	plans := slices.Clone(p.OutdatedPlans)
	var providers []string
	for _, a := range p.Status.Adoptable {
		switch {
		case a.Plan != "":
			plans = append(plans, a.Plan)
		case a.Preset != "":
			providers = append(providers, a.Provider)
		case len(found) < maxNames: // Each has a command of its own.
			n := lang.newNote(warn, "Preset not recorded", a.Provider+" ("+strings.Join(a.Possible, ", ")+")", a.Provider)
			n.Command = a.Command
			found = append(found, n)
		}
	}
	if len(providers) > 0 {
		found = lang.appendNote(found, warn, "Newer version of a preset", providers)
	}
	if len(plans) > 0 {
		found = lang.appendNote(found, warn, "Newer version of a plan", plans)
	}
	return found
}
