package config

// A short window without a shape is rolling in new input, because a bucket lets twice its limit pass in
// one span of its length. In a stored revision and in the catalog it is a bucket. Reading writes either
// shape out, so that a copy of a document keeps its meaning when it becomes input.

// mayRoll reports whether a window has two possible defaults. A limit of one unit cannot be divided.
func (w PlanWindow) mayRoll() bool {
	return w.Per.word == "" && w.Per.length > 0 && w.Per.length <= longestBucket && w.Limit >= 2*Unit
}

// fillShapes gives a shape to the windows that need one. Those that are buckets in base stay buckets.
func fillShapes(windows, base map[string]PlanWindow, shape string) {
	for name, w := range windows {
		if w.Shape != "" || !w.mayRoll() {
			continue
		}
		w.Shape = shape
		if base[name].Shape == ShapeBucket {
			w.Shape = ShapeBucket
		}
		windows[name] = w
	}
}

func (r *report) completeShapes(doc *Document) {
	shape := ShapeRolling
	if r.published {
		shape = ShapeBucket
	}
	for name, plan := range doc.Plans {
		var base map[string]PlanWindow
		if builtIn := builtInPlan(r.builtInBases[name]); builtIn != nil {
			base = builtIn.Windows
		}
		fillShapes(plan.Windows, base, shape)
	}
	for _, caller := range doc.Callers {
		for _, windows := range caller.Budgets {
			fillShapes(windows, nil, shape)
		}
	}
}

// storedWindow leaves out the shape that a stored revision implies. The built-in plans are thus stored
// as earlier releases wrote them, and those releases still recognize them after a rollback.
func storedWindow(n *node) *node {
	if textOf(n.get("shape")) == ShapeBucket && storedValue[PlanWindow](n).mayRoll() {
		return n.without("shape")
	}
	return n
}

// windowPaths returns the paths of the windows of all plans and budgets in a patch.
func windowPaths(tree *node) (paths [][]string) {
	for _, plan := range fieldsOf(tree.get("plans")) {
		for _, w := range fieldsOf(plan.value.get("windows")) {
			paths = append(paths, []string{"plans", plan.key, "windows", w.key})
		}
	}
	for _, caller := range fieldsOf(tree.get("callers")) {
		for _, budget := range fieldsOf(caller.value.get("budgets")) {
			for _, w := range budget.value.fields {
				paths = append(paths, []string{"callers", caller.key, "budgets", budget.key, w.key})
			}
		}
	}
	return paths
}

// outgrowsShape reports whether a patch gives a window a limit or a length that a default shape does not fit.
func outgrowsShape(window, patch *node) bool {
	before, after := storedValue[PlanWindow](window), storedValue[PlanWindow](overlay(window, patch))
	isRollingMinute := before.Shape == ShapeRolling && after.Per.word == "minute" && after.Limit >= 2*Unit
	return before.Shape != ShapePeriod && before.mayRoll() && !after.mayRoll() && !isRollingMinute
}
