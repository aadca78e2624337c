package snapshot

import (
	"slices"
	"time"

	"apiproxy.internal/dataplane/internal/access"
	"apiproxy.internal/dataplane/internal/admission"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/quota/lease"
)

// Caller is all that the requests of one caller need.
type Caller struct {
	admission.Caller
	MaxWait *time.Duration // replaces the provider's; nil = it does not
	// Policies say, by provider, which requests it may send. Without one it may send all.
	Policies map[string]access.Policy

	providers *[]string
}

// MayUse reports whether a provider is among the caller's.
func (c *Caller) MayUse(provider string) bool {
	return c.providers == nil || slices.Contains(*c.providers, provider)
}

// applyCallers compiles the callers, config.Anonymous among them, if the document has any.
func (s *State) applyCallers(snap *Snapshot, doc *config.Document) {
	if !doc.HasCallers() {
		return
	}
	snap.Callers = map[string]*Caller{config.Anonymous: newCaller(config.Anonymous, &config.Caller{})}
	for name, c := range doc.Callers {
		snap.Callers[name] = newCaller(name, c)
	}
	for provider := range doc.Providers {
		applyPolicies(snap, doc, provider)
	}
}

// applyPolicies gives the callers their policies at a provider.
func applyPolicies(snap *Snapshot, doc *config.Document, provider string) {
	unpriced := access.Unpriced(doc.ProviderAccounts(provider))
	for name, c := range doc.Callers {
		policy := access.Restrictions(name, c, provider)
		if c.RefusesUnpriced(provider) {
			policy = append(policy, unpriced...)
		}
		if policy != nil {
			snap.Callers[name].Policies[provider] = policy
		}
	}
}

func newCaller(name string, c *config.Caller) *Caller {
	return &Caller{
		Caller:  admission.Caller{Caller: lease.Caller{Name: name, Rank: c.Rank()}},
		MaxWait: (*time.Duration)(c.MaxWait),

		Policies:  map[string]access.Policy{},
		providers: c.Providers,
	}
}
