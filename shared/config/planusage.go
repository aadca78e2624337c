package config

import (
	"net/url"
	"strings"
	"time"
)

const defaultUsageEvery = Duration(10 * time.Minute)

// PlanUsage is a Usage that every account of a plan has, at its own upstream and with its own key.
type PlanUsage struct {
	// Path follows the upstream. It may begin with the upstream's base path, and have a query.
	Path   string   `json:"path"`
	Every  Duration `json:"every" range:"1s..24h"`
	Window string   `json:"window"`
	// Used, Limit and AsOf are paths in the JSON of the response.
	Used  string `json:"used"`
	Limit string `json:"limit,omitempty"`
	AsOf  string `json:"as_of,omitempty"`
}

// at is the probe of an account with that upstream.
func (u *PlanUsage) at(upstream string) *Usage {
	path := u.Path
	if parsed, err := url.Parse(upstream); err == nil && strings.HasPrefix(path, parsed.Path+"/") {
		path = path[len(parsed.Path):]
	}
	return &Usage{URL: upstream + path, Every: u.Every, Window: u.Window, Used: u.Used, Limit: u.Limit, AsOf: u.AsOf}
}

func (r *report) planUsage(path string, p *Plan) {
	u := p.Usage
	if u == nil {
		return
	}
	target, query, _ := strings.Cut(u.Path, "?")
	if message := checkPath(target); message != "" {
		r.refuse(child(path, "path"), message, `write what follows the upstream, such as "/v1/usage"`)
	} else {
		r.usageQuery(child(path, "path"), query)
	}
	r.usageFields(path, u.at(""), p)
}
