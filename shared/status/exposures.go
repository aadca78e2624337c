package status

import (
	"maps"
	"slices"
)

// adviseOfExposures returns advice for each exposure that running nodes report, and names those
// nodes. An exposure is a risky setting of a node, such as proxy_open.
func adviseOfExposures(members []Member) (all []Problem) {
	nodes := map[string][]string{}
	for _, m := range members {
		if m.Stats == nil || m.State == Gone {
			continue
		}
		for _, kind := range m.Stats.Exposures {
			isKnownAdvice := advices[kind].level == LevelInfo // A newer node may report other kinds.
			if isKnownAdvice {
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
