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
	return plan
}

// keepPlans writes out the built-in plans that the document uses: a newer program with
// other numbers must not change what is in force.
func (d *Document) keepPlans() {
	keep := func(name string) {
		if name == "" || d.Plans[name] != nil {
			return
		}
		if plan := builtInPlan(name); plan != nil {
			if d.Plans == nil {
				d.Plans = map[string]*Plan{}
			}
			d.Plans[name] = plan
		}
	}
	for _, p := range d.Providers {
		keep(p.Plan)
		for _, a := range p.Accounts {
			keep(a.Plan)
		}
	}
	for _, a := range d.Accounts {
		keep(a.Plan)
	}
}
