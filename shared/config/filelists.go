package config

import (
	"reflect"
	"slices"
	"strings"
)

// An edit replaces a list as a whole, because the order of its entries can matter. So it is refused
// while the file lacks an entry that a command has added, such as a rule that denies a path.

// namedObjects are those that a file may remove with all that commands have added to them.
var namedObjects = []reflect.Type{reflect.TypeFor[Caller](), reflect.TypeFor[Provider](), reflect.TypeFor[Plan](), reflect.TypeFor[Account]()}

// refuseDroppedEntries looks at the lists in a value that the file replaces or removes.
func (m *merger) refuseDroppedEntries(path string, v versions) {
	for _, f := range fieldsOf(v.current) {
		m.refuseDroppedEntries(child(path, f.key), v.field(f.key))
	}
	if len(itemsOf(v.current)) == 0 {
		return
	}
	known := map[string]bool{}
	for _, entry := range slices.Concat(itemsOf(v.base), itemsOf(v.next), m.builtIn(path)) {
		known[string(entry.appendJSON(nil))] = true
	}
	var dropped []string // The entries themselves are not shown, because the problem reaches the log.
	for i, entry := range v.current.items {
		if !known[string(entry.appendJSON(nil))] {
			dropped = append(dropped, item("", i))
		}
	}
	if dropped != nil {
		m.problems = append(m.problems, Problem{Path: path, Message: "the edit would drop what a command has added to this list: " + ShortList(dropped, maxLostPaths),
			Remedy: "copy it into the file from apiproxy config get --short; to drop it, first remove it with apiproxy config set"})
	}
}

// builtInEntries returns a function that finds what a list of d has from the catalog. That may be an older
// version than the one with which the file is read, and must not pass for a command.
func (d *Document) builtInEntries(file *Document) func(path string) []*node {
	return func(path string) []*node {
		keys := strings.Split(path, ".")
		if len(keys) < 3 {
			return nil
		}
		section, name, list := keys[0], keys[1], keys[2:]
		p, isProvider := d.Providers[name]
		switch {
		case section == "providers" && isProvider && (d.PresetOf(name) != "" || file.PresetOf(name) != ""):
			return itemsOf(d.presetBefore(name, treeOf(p), file.PresetOf(name)).at(list...))
		case section == "plans" && d.Plans[name] != nil:
			plan := treeOf(d.Plans[name])
			return shippedTail(list[0], itemsOf(plan.at(list...)))
		}
		return nil
	}
}

// shippedTail returns the longest end of a plan's list that some release has shipped as that part of a plan.
func shippedTail(part string, items []*node) []*node {
	for i := range items {
		if strings.Contains(planVersions, " "+part+"="+digestOf(&node{kind: kindList, items: items[i:]})) {
			return items[i:]
		}
	}
	return nil
}
