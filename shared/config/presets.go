package config

import "reflect"

func builtInNames() []string { return sortedKeys(catalog().plans) }

func builtInPlan(name string) *Plan {
	text := catalog().plans[name]
	if text == nil {
		return nil
	}
	var plan *Plan
	binder{newReport()}.value("", text, reflect.ValueOf(&plan).Elem(), "")
	fillShapes(plan.Windows, nil, ShapeBucket)
	return plan
}

// keepPlans writes out the built-in plans that the document uses: a newer program with
// other numbers must not change what is in force.
func (d *Document) keepPlans() {
	for _, name := range d.usedPlans() {
		if name == "" || d.Plans[name] != nil {
			continue
		}
		if plan := builtInPlan(name); plan != nil {
			if d.Plans == nil {
				d.Plans = map[string]*Plan{}
			}
			d.Plans[name] = plan
		}
	}
}

// usedPlans returns the plan of each provider and account. It is empty for one that names none.
func (d *Document) usedPlans() (names []string) {
	for _, p := range d.Providers {
		names = append(names, p.Plan)
		for _, a := range p.Accounts {
			names = append(names, a.Plan)
		}
	}
	for _, a := range d.Accounts {
		names = append(names, a.Plan)
	}
	return names
}
