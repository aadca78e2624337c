package httpapi

import (
	"maps"
	"slices"

	"apiproxy.internal/shared/config"
)

// revivedTokens warns of each token that an old revision has and the one in force has not: it may
// have been removed because it leaked.
func revivedTokens(current, old *config.Document) (warnings []config.Problem) {
	inForce := map[string]bool{}
	if current != nil {
		for _, c := range current.Callers {
			for _, t := range c.Tokens {
				inForce[t.ID()] = true
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(old.Callers)) {
		c := old.Callers[name]
		for i, t := range c.Tokens {
			if inForce[t.ID()] {
				continue
			}
			token := name + "/" + c.TokenName(i)
			warnings = append(warnings, config.Problem{
				Path:    "callers." + name + ".tokens",
				Message: "the restore brings back the token " + token + ", which was removed",
				Remedy:  "if it must stay invalid, follow the restore with: apiproxy callers remove " + token,
			})
		}
	}
	return warnings
}
