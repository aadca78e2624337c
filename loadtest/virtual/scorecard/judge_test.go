package scorecard

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// column is a figure of which less is better. A column without a factor is recorded but not judged.
type column struct {
	name          string
	factor, slack float64
}

// exceeds reports whether a is materially greater than b.
func (c column) exceeds(a, b figures) bool {
	return c.factor > 0 && a[c.name] > c.factor*b[c.name]+c.slack
}

// row says how one line of a table is judged.
type row struct {
	name string
	// group is named by the pattern that chooses its rows.
	group string
	// varies says that the figures depend on the order of goroutines, which no seed fixes.
	// Such a row fails only through the sum of its group.
	varies bool
}

// card describes a table and its tolerances.
type card struct {
	name         string
	rows         []row
	columns      []column
	groupColumns []column
}

// difference is a material change of a row, or of a group's sum.
type difference struct {
	text  string
	fails bool
}

// judge compares the measured rows, and the groups of which all rows were measured.
func (c card) judge(recorded, measured table) (found []difference) {
	groups := map[string][]string{}
	incomplete := map[string]bool{}
	for _, r := range c.rows {
		groups[r.group] = append(groups[r.group], r.name)
		before, after := recorded[r.name], measured[r.name]
		if before == nil || after == nil {
			incomplete[r.group] = true
			continue
		}
		d, differs := compare(r.name, c.columns, before, after)
		if r.varies {
			d = difference{text: d.text + " (varies)"}
		}
		if differs {
			found = append(found, d)
		}
	}
	for _, group := range slices.Sorted(maps.Keys(groups)) {
		d, differs := compare("sum of "+group, c.groupColumns, recorded.sum(groups[group]), measured.sum(groups[group]))
		if differs && !incomplete[group] {
			found = append(found, d)
		}
	}
	return found
}

func compare(name string, columns []column, before, after figures) (d difference, differs bool) {
	var changes []string
	var anyWorse, anyBetter bool
	for _, c := range columns {
		worse, better := c.exceeds(after, before), c.exceeds(before, after)
		if worse || better {
			changes = append(changes, fmt.Sprintf("%s %.0f -> %.0f", c.name, before[c.name], after[c.name]))
		}
		anyWorse = anyWorse || worse
		anyBetter = anyBetter || better
	}
	verdict := "better"
	switch {
	case anyWorse && anyBetter:
		verdict = "mixed"
	case anyWorse:
		verdict = "worse"
	}
	text := fmt.Sprintf("%-6s %s: %s", verdict, name, strings.Join(changes, ", "))
	return difference{text: text, fails: anyWorse}, len(changes) > 0
}
