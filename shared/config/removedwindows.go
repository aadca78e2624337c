package config

import "slices"

// forgetRemovedWindows removes the references to windows that the input removes: with null, or by
// leaving them out of a revised document. A revision that also adds a window may be a rename, whose
// prices must not vanish, so its references stay and are checked.
func (r *report) forgetRemovedWindows(written *node, doc *Document) {
	for name, plan := range doc.Plans {
		for _, f := range fieldsOf(written.at(name, "windows")) {
			if f.value.kind == kindNull && !f.value.omitted {
				plan.forgetWindow(f.key)
			}
		}
		before := r.plansBefore[name]
		if before == nil || len(plan.windowsBeyond(before)) > 0 {
			continue
		}
		for _, window := range before.windowsBeyond(plan) {
			plan.forgetWindow(window)
		}
	}
}

// windowsBeyond names the windows that the other plan lacks.
func (p *Plan) windowsBeyond(other *Plan) []string {
	return slices.DeleteFunc(sortedKeys(p.Windows), func(name string) bool {
		_, has := other.Windows[name]
		return has
	})
}

// forgetWindow removes a window with its counters, prices and usage probe. Signals stay without its name.
func (p *Plan) forgetWindow(name string) {
	delete(p.Windows, name)
	delete(p.Charge, name)
	p.Counters = slices.DeleteFunc(p.Counters, func(c Counter) bool { return c.Window == name })
	for _, c := range p.Costs {
		delete(c.Windows, name)
	}
	if p.Actual != nil && p.Actual.Window == name {
		p.Actual = nil
	}
	if p.Usage != nil && p.Usage.Window == name {
		p.Usage = nil
	}
	for i := range p.Signals {
		s := &p.Signals[i]
		if s.Window == name {
			s.Window = ""
		}
		// Without a name, spent means the only period. If there is no such period, a pause remains.
		if s.Means == MeansSpent && s.Window == "" && p.periods() != 1 {
			s.Means = MeansSlowDown
		}
	}
}

func (p *Plan) periods() (count int) {
	for _, w := range p.Windows {
		if w.Kind() == ShapePeriod {
			count++
		}
	}
	return count
}
