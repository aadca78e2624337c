package config

import (
	"reflect"
	"slices"
)

// WithBuiltInsFor returns the document without those fields of its unmodified built-in plans
// and default providers that a schema level does not have, and their paths. The operator did
// not write them, so they must not block a change during an upgrade.
func (d *Document) WithBuiltInsFor(level int) (doc *Document, withheld []string) {
	return currentSchema().withBuiltInsFor(d, level)
}

func (s schema) withBuiltInsFor(d *Document, level int) (doc *Document, withheld []string) {
	tree, presets := d.tree(), Default().Providers
	s.omitDefaults("", tree, func(string) {})
	for _, section := range tree.fields {
		for _, f := range section.value.fields {
			unmodified := section.key == "plans" && reflect.DeepEqual(d.Plans[f.key], builtInPlan(f.key)) ||
				section.key == "providers" && reflect.DeepEqual(d.Providers[f.key], presets[f.key])
			if unmodified && s.since(section.key) <= level {
				withheld = append(withheld, s.withhold(child(section.key, f.key), section.key+".*", f.value, level)...)
			}
		}
	}
	if withheld == nil {
		return d, nil
	}
	doc, _, err := ParsePublished(tree.appendJSON(nil))
	if err != nil {
		return d, nil // the rest depends on these fields
	}
	return doc, withheld
}

// withhold leaves lists alone: a rule without one of its conditions is another rule.
func (s schema) withhold(path, pattern string, n *node, level int) (paths []string) {
	n.fields = slices.DeleteFunc(n.fields, func(f field) bool {
		at := s.below(pattern, f.key)
		if s.since(at) > level {
			paths = append(paths, child(path, f.key))
			return true
		}
		paths = append(paths, s.withhold(child(path, f.key), at, f.value, level)...)
		return false
	})
	return paths
}
