package config

import (
	"reflect"
	"slices"
)

// WithBuiltInsFor returns the document without those settings from the catalog that a schema
// level does not have, and their paths. The operator did not write them, so they must not
// block a change during an upgrade.
func (d *Document) WithBuiltInsFor(level int) (doc *Document, withheld []string) {
	return currentSchema().withBuiltInsFor(d, level)
}

func (s schema) withBuiltInsFor(d *Document, level int) (doc *Document, withheld []string) {
	tree, presets := d.tree(), presetTrees()
	s.omitDefaults("", tree, func(string) {})
	for _, section := range tree.fields {
		for _, f := range section.value.fields {
			var originals []*node
			switch {
			case s.since(section.key) > level:
			case section.key == "plans" && reflect.DeepEqual(d.Plans[f.key], builtInPlan(f.key)):
				originals = []*node{treeOf(builtInPlan(f.key))}
			case section.key == "providers":
				originals = presets[d.Providers[f.key].Auth.method()]
			}
			for _, original := range originals {
				withheld = append(withheld, s.withhold(child(section.key, f.key), section.key+".*", f.value, original, level)...)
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

// formerLists are lists of presets as an earlier release has published them. They are from the
// catalog too, although it has longer ones now.
var formerLists = map[Auth]string{
	{Type: AuthPath, Template: "/v2/{key}"}: `{"auth": {"key_after": ["/nft/v3", "/nft/v2"]}}`,
	{Type: AuthBasic}:                       `{"signals": [{"status": 503, "header": {"at": "retry-after", "matches": "*"}, "means": "pending"}]}`,
}

// presetTrees groups the presets by how they send the key. A document does not record its
// presets, and that is what overrides of host, secret and timeouts leave as it is.
func presetTrees() map[Auth][]*node {
	trees := map[Auth][]*node{}
	for _, name := range Catalog() {
		p := presetProvider(name)
		p.Plan = "" // a quota is never left out
		method, tree := p.Auth.method(), treeOf(p)
		trees[method] = append(trees[method], tree)
		if former := formerLists[method]; former != "" {
			lists, _ := parseText([]byte(former), submitted) // a test reads them
			trees[method] = append(trees[method], lists)
		}
		if w := tree.get("websocket"); w.get("upstream") != nil { // as fitWebSocket leaves it for another host
			trees[method] = append(trees[method], tree.with("websocket", w.without("upstream")))
		}
	}
	return trees
}

func (a Auth) method() Auth {
	return Auth{Type: a.Type, Header: a.Header, Param: a.Param, Template: a.Template}
}

// withhold removes from n what a level cannot read and original has too. Of a list it removes
// whole items: a rule without one of its conditions is another rule.
func (s schema) withhold(path, pattern string, n, original *node, level int) (paths []string) {
	var kept []*node
	for i, element := range n.items {
		if s.unreadable("", pattern, element, level) != nil && slices.ContainsFunc(original.items, element.equal) {
			paths = append(paths, item(path, i))
		} else {
			kept = append(kept, element)
		}
	}
	n.items = kept
	n.fields = slices.DeleteFunc(n.fields, func(f field) bool {
		at, stock := s.below(pattern, f.key), original.get(f.key)
		switch {
		case stock == nil:
		case s.since(at) <= level:
			paths = append(paths, s.withhold(child(path, f.key), at, f.value, stock, level)...)
		case f.value.equal(stock):
			paths = append(paths, child(path, f.key))
			return true
		}
		return false
	})
	return paths
}
