package snapshot

import (
	"reflect"
	"slices"

	"apiproxy.internal/dataplane/internal/cache/items"
	"apiproxy.internal/dataplane/internal/cache/turn"
	"apiproxy.internal/shared/config"
)

// itemRoutes compiles cache_items. An unchanged route keeps its wanted ids and its back-off.
func (s *State) itemRoutes(plan *Plan, p *config.Provider) (compiled []*turn.ItemRoute) {
	var before []*turn.ItemRoute
	if routes := s.routes.Load(); routes != nil {
		old, _, found := routes.Match([]byte(p.Prefix))
		if found && old.CacheScope == plan.CacheScope {
			before = old.ItemRoutes
		}
	}
	for _, r := range p.CacheItems {
		syntax := items.Syntax{Param: r.Param, OtherParams: r.OtherParams, MaxIDs: r.MaxIDs, MaxURLLength: r.MaxURLLength}
		i := slices.IndexFunc(before, func(old *turn.ItemRoute) bool { return old.Path == r.Path && reflect.DeepEqual(old.Syntax, syntax) })
		if i >= 0 {
			compiled = append(compiled, before[i])
		} else {
			compiled = append(compiled, &turn.ItemRoute{Path: r.Path, Patterns: turn.CompilePatterns([]string{r.Path, r.Path + "/"}), Syntax: syntax})
		}
	}
	return compiled
}

// ItemBackOffs are the paths of cache_items that are backing off.
func (p *Plan) ItemBackOffs(now int64) (paths []string) {
	for _, route := range p.ItemRoutes {
		if route.Plan.IsBackingOff(now) {
			paths = append(paths, route.Path)
		}
	}
	return paths
}
