package config

import "time"

// concurrentMaxWait is the default of max_wait beside max_concurrent. A caller's next request often arrives
// just before the provider has ended the last one.
const concurrentMaxWait = Duration(5 * time.Second)

// ConcurrencyLimit is the name of a provider's max_concurrent, in reports and for operators.
func ConcurrencyLimit(provider string) string { return provider + "/max_concurrent" }

func (r *report) maxConcurrent(path string, p *Provider) {
	if p.MaxConcurrent == 0 || len(p.Accounts) == 0 {
		return
	}
	for _, a := range p.Accounts {
		if a == nil || a.Upstream == "" {
			return
		}
	}
	r.refuse(path, "limits only the provider's own upstream, and every account has another", "remove max_concurrent, or let one account use the provider's upstream")
}
