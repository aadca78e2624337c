package commands

import (
	"encoding/json"
	"reflect"
	"slices"
)

// changedRules lists the objects that only one of two lists has: a whole price list is too long
// for a line. It is empty for other values.
func changedRules(before, after json.RawMessage) (lines []string) {
	var lists [2][]map[string]json.RawMessage
	if json.Unmarshal(before, &lists[0]) != nil || json.Unmarshal(after, &lists[1]) != nil {
		return nil
	}
	for i, sign := range []string{"- ", "+ "} {
		for _, rule := range lists[i] {
			if !slices.ContainsFunc(lists[1-i], func(other map[string]json.RawMessage) bool { return reflect.DeepEqual(rule, other) }) {
				text, _ := json.Marshal(rule) // it came from JSON
				lines = append(lines, sign+string(text))
			}
		}
	}
	return lines
}
