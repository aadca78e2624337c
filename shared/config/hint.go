package config

import (
	"strconv"
	"strings"
)

const maxHint = 200

// hints checks that the hints of all signals can be values of a header.
func (r *report) hints(doc *Document) {
	check := func(path string, signals []Signal) {
		for i, s := range signals {
			if len(s.Hint) > maxHint || strings.ContainsFunc(s.Hint, notVisible) {
				r.refuse(child(item(child(path, "signals"), i), "hint"), "is not a valid header value", "use one line of at most "+strconv.Itoa(maxHint)+" ASCII characters")
			}
		}
	}
	for _, name := range sortedKeys(doc.Plans) {
		check(child("plans", name), doc.Plans[name].Signals)
	}
	for _, name := range doc.providerNames() {
		check(child("providers", name), doc.Providers[name].Signals)
	}
}
