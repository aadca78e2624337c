package status

import (
	"maps"
	"slices"
)

// KeyNotPermitted is the state of a key that --bind-keys keeps from its destination.
const KeyNotPermitted = "not permitted"

// markNotPermitted corrects the states of the keys that count as missing, but are only withheld.
func (p *Provider) markNotPermitted(name string, reasons map[string]string) {
	isWithheld := reasons[name] != ""
	for _, a := range p.Accounts {
		for i, k := range a.Keys {
			if k.State == KeyMissing && reasons[name+"/"+a.Name+"/"+k.Name] != "" {
				a.Keys[i].State = KeyNotPermitted
				isWithheld = true
			}
		}
	}
	if isWithheld && p.Credential == KeyMissing {
		p.Credential = KeyNotPermitted
	}
}

func (a *Account) hasKeyNotPermitted() bool {
	return slices.ContainsFunc(a.Keys, func(k Key) bool { return k.State == KeyNotPermitted })
}

// findNotPermitted adds one problem for each line that the operator has to write.
func (f *finder) findNotPermitted() {
	subjects := map[string][]string{}
	for _, subject := range slices.Sorted(maps.Keys(f.doc.NotPermitted)) {
		reason := f.doc.NotPermitted[subject]
		subjects[reason] = append(subjects[reason], subject)
	}
	reasons := slices.Sorted(maps.Keys(subjects))
	for _, reason := range reasons[:min(len(reasons), maxOfKind)] {
		p := newProblem("key_not_permitted", subjects[reason]...)
		p.Detail = "(" + reason + ")"
		f.found = append(f.found, p)
	}
}
