package leader

import (
	"container/list"

	"apiproxy.internal/shared/quota"
)

// maxIdleChanges bounds the changes in one response. A new node gets the rest with later ones.
const maxIdleChanges = 256

// idleLog has the newest quota.IdleBudget of each window, in the order of their changes. Finding
// what a node lacks therefore costs nothing while no budget changes.
type idleLog struct {
	// changes has one *idleChange for each window that ever had a value, by ascending version.
	changes list.List
	// places has the elements of changes, by window.
	places map[string]*list.Element
}

// idleChange is the last change of a window.
type idleChange struct {
	name    string
	budget  quota.IdleBudget
	version uint64
}

// emptyVersion is the version before the first change. It is not 0, because that is what the nodes
// of older releases report.
const emptyVersion = 1

func changeAt(e *list.Element) *idleChange {
	change, _ := e.Value.(*idleChange)
	return change
}

func (g *idleLog) get(name string) quota.IdleBudget {
	if e := g.places[name]; e != nil {
		return changeAt(e).budget
	}
	return quota.IdleBudget{}
}

func (g *idleLog) set(name string, budget quota.IdleBudget) {
	if budget == g.get(name) {
		return
	}
	version := uint64(emptyVersion)
	if newest := g.changes.Back(); newest != nil {
		version = changeAt(newest).version
	}
	if e := g.places[name]; e != nil {
		g.changes.Remove(e)
	}
	if g.places == nil {
		g.places = make(map[string]*list.Element)
	}
	g.places[name] = g.changes.PushBack(&idleChange{name, budget, version + 1})
}

// after returns the oldest changes after a version, and the version that a node has with them.
// Version 0 gets none, because that node may not know them.
func (g *idleLog) after(version uint64) (map[string]quota.IdleBudget, uint64) {
	if version == 0 {
		return nil, emptyVersion
	}
	var oldest *list.Element
	for e := g.changes.Back(); e != nil && changeAt(e).version > version; e = e.Prev() {
		oldest = e
	}
	if oldest == nil {
		return nil, version
	}
	changed := make(map[string]quota.IdleBudget)
	for e := oldest; e != nil && len(changed) < maxIdleChanges; e = e.Next() {
		change := changeAt(e)
		changed[change.name] = change.budget
		version = change.version
	}
	return changed, version
}
