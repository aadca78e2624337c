package status

import (
	"maps"
	"slices"
)

// adviseOfUnnamedUsers names the providers with per_user at which no node has seen a named user.
func adviseOfUnnamedUsers(members []Member) []Problem {
	unnamed, named := map[string]bool{}, map[string]bool{}
	for _, m := range members {
		if m.Stats == nil {
			continue
		}
		for i := range m.Stats.Providers {
			switch p := &m.Stats.Providers[i]; {
			case p.UsersNamed == nil: // The node has had no request yet.
			case *p.UsersNamed:
				named[p.Name] = true
			case m.State != Gone:
				unnamed[p.Name] = true
			}
		}
	}
	maps.DeleteFunc(unnamed, func(provider string, _ bool) bool { return named[provider] })
	if len(unnamed) == 0 {
		return nil
	}
	return []Problem{NewAdvice("users_unnamed", slices.Sorted(maps.Keys(unnamed))...)}
}
