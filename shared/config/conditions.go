package config

func (r *report) conditions(path string, all []Condition) {
	for i, c := range all {
		if c == (Condition{}) {
			r.refuse(item(path, i), "has no condition", "write at least one of status, json, text and header")
		}
		r.condition(item(path, i), c)
	}
}

func (r *report) condition(path string, c Condition) {
	if c.JSON != nil {
		r.match(child(path, "json"), &c.JSON.TextMatch)
		r.jsonPath(child(child(path, "json"), "at"), c.JSON.At)
	}
	if c.Text != nil {
		r.match(child(path, "text"), c.Text)
	}
	if c.Path != nil {
		r.match(child(path, "path"), c.Path)
	}
	if c.Header != nil {
		r.match(child(path, "header"), &c.Header.TextMatch)
		r.header(child(child(path, "header"), "at"), c.Header.At)
	}
}

// providerSignals checks the signals that hold without a plan, and so cannot close anything.
func (r *report) providerSignals(path string, all []Signal) {
	for i := range all {
		if means := all[i].Means; means == MeansSlowDown || means == MeansSpent || means == MeansBadKey {
			r.refuse(child(item(path, i), "means"), means+" applies only to accounts", "move the signal into a plan; here use pending, not_in_plan, busy or failure")
			continue
		}
		r.signal(item(path, i), &all[i], &Plan{})
	}
}
