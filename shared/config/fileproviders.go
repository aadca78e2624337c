package config

import (
	"slices"
)

// A controller's file may name a provider that a command has added: in a limit, at a caller, or in
// providers with single settings. Such a file is valid only together with the document in force.

// MissingProviders returns, as Problems, where the file of ParseOwnFile names providers that it does
// not define. The document then lacks those parts, and must not come into force.
func (d *Document) MissingProviders() error {
	if d.missing == nil {
		return nil
	}
	return d.missing
}

func definesProvider(file *node, name string) bool {
	if file.get("providers") == nil {
		return defaultSettings().RateLimit.PerProvider[name] != nil
	}
	p := file.at("providers", name)
	return p.get("upstream") != nil || p.get("preset") != nil
}

// providerTables returns the paths of the objects whose keys are names of providers.
func providerTables(tree *node) [][]string {
	tables := [][]string{{"providers"}, {"rate_limit", "per_provider"}}
	for _, caller := range fieldsOf(tree.get("callers")) {
		for _, key := range []string{"budgets", "allow", "deny"} {
			if caller.value.has(key) {
				tables = append(tables, []string{"callers", caller.key, key})
			}
		}
	}
	return tables
}

// undefinedProviders returns those that a file names but does not define.
func undefinedProviders(file *node) []string {
	named := map[string]bool{}
	for _, table := range providerTables(file) {
		for _, f := range fieldsOf(file.at(table...)) {
			if f.value.kind != kindNull {
				named[f.key] = true
			}
		}
	}
	for _, caller := range fieldsOf(file.get("callers")) {
		for _, name := range itemsOf(caller.value.get("providers")) {
			named[name.text] = true
		}
	}
	return slices.DeleteFunc(sortedKeys(named), func(name string) bool { return definesProvider(file, name) })
}

// withoutUndefinedProviders returns the part of a file that can be valid on its own.
func withoutUndefinedProviders(file *node) *node {
	names := undefinedProviders(file)
	if len(names) == 0 {
		return file
	}
	for _, path := range providerTables(file) {
		if table := file.at(path...); table != nil {
			file = file.withAt(table.without(names...), path...)
		}
	}
	for _, caller := range fieldsOf(file.get("callers")) {
		if list := caller.value.get("providers"); list != nil {
			rest := slices.DeleteFunc(slices.Clone(list.items), func(n *node) bool { return slices.Contains(names, n.text) })
			file = file.withAt(&node{kind: kindList, items: rest}, "callers", caller.key, "providers")
		}
	}
	return file
}

// ExpandFile returns the document of a file that may name providers of d, without those providers.
// It is for comparing the two, and need not be valid.
func (d *Document) ExpandFile(file File) (*Document, error) {
	tree, problem := parseText(file, published)
	if problem != nil {
		return nil, Problems{*problem}
	}
	doc, err := parseQuietly(withoutUndefinedProviders(d.lendProviders(tree, nil, undefinedProviders(tree))).appendJSON(nil))
	if err != nil {
		return nil, err
	}
	for _, name := range undefinedProviders(tree) {
		delete(doc.Providers, name)
	}
	return doc, nil
}

// expandFiles parses the two files of an edit, with the providers that they borrow from d. base is
// nil if the old file is unknown or unreadable. parsed is the document of the new file alone, or nil.
func (d *Document) expandFiles(before, after *node, parsed *Document) (base, next *Document, err error) {
	// A provider that the edit deletes is not borrowed, so a rule that still names it is an error.
	borrowed := slices.DeleteFunc(slices.Concat(undefinedProviders(before), undefinedProviders(after)), func(name string) bool {
		return before != nil && definesProvider(before, name)
	})
	next = parsed
	if next == nil || next.missing != nil || len(borrowed) > 0 {
		next, err = parseQuietly(d.lendProviders(after, before, borrowed).appendJSON(nil))
	}
	if err != nil || before == nil {
		return nil, next, err
	}
	base = parseOrNil(withoutUndefinedProviders(d.lendProviders(before, before, borrowed)))
	if base == nil { // A command has changed a provider so that the old file no longer fits it.
		base = parseOrNil(withoutUndefinedProviders(before))
	}
	for _, name := range borrowed {
		if base != nil && definesProvider(after, name) { // Its defaults must not count as edits.
			delete(base.Providers, name)
		}
	}
	return base, next, nil
}

func parseOrNil(tree *node) *Document {
	doc, _ := parseQuietly(tree.appendJSON(nil))
	return doc
}

// lendProviders completes a file with providers of d, as they would be without the old file.
func (d *Document) lendProviders(file, oldFile *node, names []string) *node {
	if len(names) > 0 && !file.has("providers") {
		file = file.with("providers", treeOf(Default().Providers))
	}
	lend := func(section, name string, value *node) {
		if value.kind != kindNull && file.at(section, name) == nil {
			file = file.withAt(value, section, name)
		}
	}
	for _, name := range names {
		p, exists := d.Providers[name]
		if !exists || definesProvider(file, name) {
			continue
		}
		var preset *node
		if d.PresetOf(name) != "" {
			preset = d.presets[name].tree()
		}
		plain := resetFields(treeOf(p), oldFile.at("providers", name), preset)
		if own := file.at("providers", name); own != nil && outgrowsCacheMode(plain, own) {
			plain = plain.without("cache_mode")
		}
		file = file.withAt(overlay(plain, file.at("providers", name)), "providers", name)
		lend("plans", p.Plan, treeOf(d.Plans[p.Plan]))
		for _, account := range d.ProviderAccounts(name) {
			lend("plans", account.Plan, treeOf(account.Rules))
			lend("accounts", account.Name, treeOf(d.Accounts[account.Name]))
		}
	}
	return file
}

// resetFields gives the written fields of an object the values of the preset, or removes them.
func resetFields(object, written, preset *node) *node {
	for _, f := range fieldsOf(written) {
		value := preset.get(f.key)
		if f.value.kind == kindObject && object.has(f.key) {
			value = resetFields(object.get(f.key), f.value, value)
		}
		object = object.without(f.key)
		if value != nil && (value.kind != kindObject || len(value.fields) > 0) {
			object = object.with(f.key, value)
		}
	}
	return object
}
