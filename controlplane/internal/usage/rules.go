package usage

import (
	"math"
	"slices"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/wire"
)

// Rules are the names of the cost rules, by plan.
type Rules map[string][]string

// RulesOf lists those of a document.
func RulesOf(doc *config.Document) Rules {
	rules := make(Rules, len(doc.Plans))
	for name, plan := range doc.Plans {
		rules[name] = plan.RuleNames()
	}
	return rules
}

// name is that of a row's rule. Older releases stored only its index.
func (r Rules) name(u wire.Usage) string {
	if names := r[u.Plan]; u.Name == "" && u.Rule >= 0 && u.Rule < len(names) {
		return names[u.Rule]
	}
	return u.Name
}

// Name gives rows their names, and reports whether any lacked one.
func (r Rules) Name(all []wire.Usage) (changed bool) {
	for i, u := range all {
		all[i].Name = r.name(u)
		changed = changed || all[i].Name != u.Name
	}
	return changed
}

// These stand in place of an index, and sort after all indexes.
const (
	unmatched = math.MaxInt - 1
	removed   = math.MaxInt
)

// index is where a row's rule is now.
func (r Rules) index(u wire.Usage) int {
	names, name := r[u.Plan], r.name(u)
	if i := slices.Index(names, name); i >= 0 {
		return i
	}
	switch {
	case name == config.PushedRule:
		return len(names) // after the rules, however many there were
	case name == "" && u.Rule == wire.NoRule:
		return unmatched
	case name != "" && names != nil:
		return removed
	}
	return u.Rule
}

// Configure says which document is in force.
func (l *Ledger) Configure(doc *config.Document) {
	rules := RulesOf(doc)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.doc, l.rules = doc, rules
}

// Document is the one in force.
func (l *Ledger) Document() *config.Document {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.doc
}
