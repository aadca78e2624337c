package status

import (
	"maps"
	"slices"
)

// adviseOfExposures has one entry for each exposure that running nodes report, with those nodes.
func adviseOfExposures(members []Member) (all []Problem) {
	nodes := map[string][]string{}
	for _, m := range members {
		if m.Stats == nil || m.State == Gone {
			continue
		}
		for _, kind := range m.Stats.Exposures {
			if advices[kind].level == LevelInfo { // A newer node may report kinds that this release lacks.
				nodes[kind] = append(nodes[kind], m.ID)
			}
		}
	}
	for _, kind := range slices.Sorted(maps.Keys(nodes)) {
		advice := NewAdvice(kind)
		advice.Nodes = slices.Sorted(slices.Values(nodes[kind]))
		all = append(all, advice)
	}
	return all
}
