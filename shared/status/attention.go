package status

import (
	"maps"
	"slices"
	"time"
)

// Attention is a cause for which a provider or a caller is mostly not served.
type Attention struct {
	Provider string   `json:"provider"`
	Callers  []string `json:"callers,omitempty" doc:"The callers for which this cause affects most requests."`
	Class    string   `json:"class"`
	Cause    string   `json:"cause"`
	Status   int      `json:"status,omitempty"`
	Ratio    float64  `json:"ratio" doc:"The fraction of the provider's requests in the last ten seconds with this cause; 0 if last_at is set."`
	Text     string   `json:"text"`
	Remedy   string   `json:"remedy"`

	LastAt time.Time `json:"last_at,omitzero" doc:"The time of the last affected request, for unresolved entries."`
}

const (
	// notablePart of a provider's requests makes a second cause worth naming.
	notablePart = 0.2
	// strayRate is below three requests in ten seconds.
	strayRate = 0.25
)

// isStray reports a single request of a kind that is normal now and then, such as a 404.
func isStray(c Cause) bool { return c.PerSecond < strayRate && canBeStray(c.Cause) }

func canBeStray(cause string) bool {
	return slices.Contains([]string{"provider_4xx", "client_gone", "no_provider", "bad_request", causeUnknown}, cause)
}

// attention names the causes, by provider. unrouted are the requests that reached none.
func attention(doc *Document, unrouted Outcomes) (all []Attention) {
	type key struct{ provider, cause string }
	callers := map[key][]string{}
	for _, c := range doc.Callers {
		if c.Outcomes.MostlyUnserved() && len(c.Outcomes.Causes) > 0 && !isStray(c.Outcomes.Causes[0]) {
			k := key{c.Outcomes.Causes[0].Provider, c.Outcomes.Causes[0].Cause}
			callers[k] = append(callers[k], c.Name)
		}
	}
	add := func(provider string, o Outcomes, mostly bool) {
		for i, c := range o.Causes {
			part, who := ratio(c.PerSecond, o.Total(), 0), callers[key{provider, c.Cause}]
			// A caller without a valid token has no name, and none of its requests is served.
			nameless := c.Cause == "unknown_caller" && c.PerSecond >= strayRate
			if who != nil || nameless || mostly && (i == 0 || part >= notablePart) && !isStray(c) {
				all = append(all, newAttention(provider, who, c, part))
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(doc.Providers)) {
		o := doc.Providers[name].Outcomes
		add(name, o, o.MostlyUnserved())
	}
	add(NoProvider, unrouted, 2*unrouted.Total() >= doc.Outcomes.Total())
	return all
}

func newAttention(provider string, callers []string, c Cause, part float64) Attention {
	d := Describe(c.Cause)
	return Attention{Provider: provider, Callers: callers, Class: c.Class, Cause: c.Cause, Status: c.Status, Ratio: part, Text: d.Text, Remedy: d.Remedy}
}
