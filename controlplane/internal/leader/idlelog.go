package leader

import (
	"cmp"
	"slices"

	"apiproxy.internal/shared/quota"
)

// Sending every idle budget in every response would be expensive. Changes are versioned, and a node gets
// only those after its version.

// maxIdleChanges bounds the changes in one response. A new node gets the rest with later ones.
const maxIdleChanges = 256

// emptyVersion is the version before the first change. It is not 0, because that is what a node
// reports that has heard no version.
const emptyVersion = 1

// idleLog has the newest quota.IdleBudget of each window, in the order of their changes.
type idleLog struct {
	// changes has one element for each window that ever had a value, by ascending version.
	changes []*idleChange
	// byName has the same elements.
	byName map[string]*idleChange
}

// idleChange is the last change of a window.
type idleChange struct {
	name    string
	budget  quota.IdleBudget
	version uint64
}

func (g *idleLog) get(name string) quota.IdleBudget {
	if change := g.byName[name]; change != nil {
		return change.budget
	}
	return quota.IdleBudget{}
}

func (g *idleLog) set(name string, budget quota.IdleBudget) {
	if budget == g.get(name) {
		return
	}
	version := uint64(emptyVersion)
	if len(g.changes) > 0 {
		version = g.changes[len(g.changes)-1].version
	}
	if old := g.byName[name]; old != nil {
		i := g.search(old.version)
		g.changes = slices.Delete(g.changes, i, i+1)
	}
	change := &idleChange{name, budget, version + 1}
	g.changes = append(g.changes, change)
	g.byName[name] = change
}

// search returns the index of the first change with at least the given version.
func (g *idleLog) search(version uint64) int {
	i, _ := slices.BinarySearchFunc(g.changes, version, func(c *idleChange, v uint64) int { return cmp.Compare(c.version, v) })
	return i
}

// after returns the oldest changes after a version, and the version that a node has with them.
// Version 0 gets none, because that node may not understand them.
func (g *idleLog) after(version uint64) (map[string]quota.IdleBudget, uint64) {
	if version == 0 {
		return nil, emptyVersion
	}
	later := g.changes[g.search(version+1):]
	if len(later) == 0 {
		return nil, version
	}
	changed := make(map[string]quota.IdleBudget)
	for _, change := range later[:min(len(later), maxIdleChanges)] {
		changed[change.name] = change.budget
		version = change.version
	}
	return changed, version
}
