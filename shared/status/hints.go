package status

import (
	"net/http"
	"slices"
	"strings"

	"apiproxy.internal/shared/config"
)

// addHints begins the remedy for not_in_plan with the hint of the provider's signal for that status code.
// The cause is only a possible one, because nodes do not report which signal has matched. A 403 has too
// many causes for a guess: Alchemy also sends it for a network that is switched off.
func (d *Document) addHints(doc *config.Document) {
	for _, list := range [][]Attention{d.Attention, d.Unresolved} {
		for i, a := range list {
			if a.Cause != config.MeansNotInPlan || a.Status == http.StatusForbidden {
				continue
			}
			signals := doc.Providers[a.Provider].Signals
			j := slices.IndexFunc(signals, func(s config.Signal) bool { return s.Means == a.Cause && s.Status == a.Status && s.Hint != "" })
			if j >= 0 {
				list[i].Remedy = "Possible cause: " + strings.TrimSuffix(signals[j].Hint, ".") + ". " + a.Remedy
			}
		}
	}
}

// remedy is that of the cause, with the hint if there is one.
func (a *Attention) remedy() string {
	general := Describe(a.Cause).Remedy
	if strings.HasSuffix(a.Remedy, general) {
		return a.Remedy
	}
	return general
}
