package status

import (
	"cmp"
	"maps"
	"path"
	"slices"
	"strings"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/wire"
)

// Paid counts the charged requests that the cache could not serve for one reason.
type Paid struct {
	Reason    string  `json:"reason"`
	Header    string  `json:"header,omitempty" doc:"The header's name, if the reason is header. Omitted if there are too many names or this one is unusual."`
	Requests  int64   `json:"requests"`
	Units     float64 `json:"units" doc:"The cost of these requests in quota units; 1 per request if the provider has no plan."`
	Ratio     float64 `json:"ratio" doc:"These requests' fraction of the units charged by the provider, 0 to 1."`
	Avoidable bool    `json:"avoidable,omitempty" doc:"True if a configuration change could avoid these upstream requests."`
}

// addPaid adds the counts of one node to sums.
func addPaid(sums, node []wire.Paid) []wire.Paid {
	for _, p := range node {
		i := slices.IndexFunc(sums, func(s wire.Paid) bool { return s.Reason == p.Reason && s.Header == p.Header })
		if i < 0 {
			sums = append(sums, p)
			continue
		}
		sums[i].Requests += p.Requests
		sums[i].Units += p.Units
	}
	return sums
}

func describePaid(sums []wire.Paid, provider *config.Provider) (all []Paid) {
	var total int64
	for _, p := range sums {
		total += p.Units
	}
	for _, p := range sums {
		all = append(all, Paid{
			Reason: p.Reason, Header: p.Header, Requests: p.Requests, Units: units(p.Units),
			Ratio: ratio(float64(p.Units), float64(total), 0), Avoidable: isAvoidable(p, provider),
		})
	}
	slices.SortFunc(all, func(a, b Paid) int {
		return cmp.Or(cmp.Compare(b.Units, a.Units), cmp.Compare(a.Reason, b.Reason), cmp.Compare(a.Header, b.Header))
	})
	return all
}

// isAvoidable looks at the present configuration, so that advice ends as soon as it is followed.
func isAvoidable(p wire.Paid, provider *config.Provider) bool {
	key := cmp.Or(provider.CacheKey, &config.KeyRules{})
	switch p.Reason {
	case "header":
		return p.Header != "" && !slices.ContainsFunc(slices.Concat(key.Ignore, key.Add), func(pattern string) bool {
			matches, _ := path.Match(strings.ToLower(pattern), strings.ToLower(p.Header))
			return matches
		})
	case "spelling":
		return !key.Normalize
	case "credentials":
		return !slices.Contains(provider.CacheIgnore, "authorization") || !slices.Contains(provider.CacheIgnore, "cookie")
	case "set_cookie":
		return !slices.Contains(provider.CacheIgnore, "set-cookie")
	}
	return p.Reason == "no_cache"
}

// findAvoidableCosts adds the reasons that have a remedy and cause much of a provider's bill.
func (f *finder) findAvoidableCosts() {
	const leastRequests, leastRatio = 10, 0.333
	subjects := map[string][]string{}
	for _, name := range f.names {
		for _, p := range f.doc.Providers[name].Paid {
			if !p.Avoidable || p.Requests < leastRequests || p.Ratio < leastRatio {
				continue
			}
			if p.Header == "" {
				subjects[p.Reason] = append(subjects[p.Reason], name)
				continue
			}
			problem := newProblem("paid_header", name)
			problem.Detail = "(" + p.Header + ")"
			f.found = append(f.found, problem)
		}
	}
	for _, reason := range slices.Sorted(maps.Keys(subjects)) {
		f.add("paid_"+reason, subjects[reason])
	}
}
