package config

// A YAML key with nothing after it is null, and null means absent. For a caller's providers and
// allow, commenting out the last entry would therefore permit everything.

// blankField lists such keys in a File, since JSON cannot tell them from null. Every release ignores it.
const blankField = "x-blank"

func blankRule(path string, line int) Problem {
	return Problem{Path: path, Line: line, Message: "has no value",
		Remedy: "add an entry; to permit everything, remove this line too; to permit nothing, list the caller's other providers, or write providers: []"}
}

// BlankRules returns, as Problems, the lists without entries that ParseOwnFile has read as
// permitting nothing. A program may start with them, but must not accept them in an edit.
func (d *Document) BlankRules() error {
	if d.blank == nil {
		return nil
	}
	return d.blank
}

// closeBlankRules returns a tree in which callers may do nothing where their lists are blank.
func closeBlankRules(tree *node) (closed *node, blank Problems) {
	closed = tree
	for _, caller := range fieldsOf(tree.get("callers")) {
		path := child("callers", caller.key)
		for _, f := range caller.value.fields {
			if (f.key == "providers" || f.key == "allow") && f.value.omitted {
				blank = append(blank, blankRule(child(path, f.key), f.line))
				closed = closed.withAt(&node{kind: kindList, line: f.line}, "callers", caller.key, "providers")
			}
		}
		for _, f := range fieldsOf(caller.value.get("allow")) {
			if !f.value.omitted {
				continue
			}
			blank = append(blank, blankRule(child(child(path, "allow"), f.key), f.line))
			if definesProvider(tree, f.key) {
				everything := treeOf([]RequestRule{{Path: "*"}}).onLine(f.line)
				closed = closed.withAt(everything, "callers", caller.key, "deny", f.key)
			}
		}
	}
	return closed, blank
}

// withBlankField adds the paths of blank rules to a file.
func withBlankField(file File, blank Problems) File {
	tree, problem := parseText(file, published)
	if problem != nil {
		return file
	}
	paths := &node{kind: kindList}
	for _, p := range blank {
		paths.items = append(paths.items, &node{kind: kindString, text: p.Path})
	}
	return tree.with(blankField, paths).appendJSON(nil)
}

// blankRulesOf reads what withBlankField has written.
func blankRulesOf(file *node) (blank Problems) {
	for _, path := range itemsOf(file.get(blankField)) {
		blank = append(blank, blankRule(path.text, 0))
	}
	return blank
}
