package config

// isPaced reports whether the provider's cache lengthens lifetimes to make its quota last.
func (p *Provider) isPaced() bool {
	return p.StretchTTL != nil && p.StretchTTL.Auto && p.CacheMode != CacheOff
}

// isAccountPaced reports whether p is paced, or another provider that uses the same shared account.
// All of them must resolve to equal windows.
func (d *Document) isAccountPaced(p *Provider, shared string) bool {
	if shared == "" {
		return p.isPaced()
	}
	for _, other := range d.Providers {
		if !other.isPaced() {
			continue
		}
		for _, a := range other.Accounts {
			if a != nil && a.Use == shared {
				return true
			}
		}
	}
	return false
}

// pacing checks the form of stretch_ttl that has auto and max_age.
func (r *report) pacing(path string, p *Provider) {
	const example = "write {auto: true, max_age: 30m}"
	switch s := p.StretchTTL; {
	case s.Below != 0 || s.Times != 0:
		r.refuse(path, "mixes two forms", example+" without below and times")
	case !r.given(child(path, "max_age")):
		r.refuse(child(path, "max_age"), "is missing", "set the maximum age of cached responses: "+example)
	case !s.Auto:
		r.warn(path, "has no effect without auto", example+", or remove it")
	case p.JSONRPC != nil:
		r.warn(path, "does not pace JSON-RPC calls", "remove it unless the provider also gets GET requests")
	}
}
