package statusview

import (
	"slices"

	"apiproxy.internal/shared/status"
)

// withOutdatedPlans is a copy of the status in which OutdatedPlans are adoptable, too.
func (p *Page) withOutdatedPlans() *status.Document {
	doc := p.Status
	doc.Adoptable = slices.Clone(doc.Adoptable)
	for _, plan := range p.OutdatedPlans {
		doc.Adoptable = append(doc.Adoptable, status.Adoptable{Plan: plan})
	}
	return &doc
}
