package snapshot

import (
	"cmp"

	"apiproxy.internal/dataplane/internal/admission"
)

// applyKeyHistories gives each key the history of its secret at its provider, and drops the others.
func (s *State) applyKeyHistories(plans []*Plan) {
	kept := map[string]*admission.KeyHistory{}
	for _, p := range plans {
		keys := []*admission.Key{p.Key}
		for _, a := range p.Accounts {
			keys = append(keys, a.Keys...)
		}
		for _, k := range keys {
			if secret := k.Credential.SecretID(); secret != "" {
				id := p.Name + "/" + secret
				kept[id] = cmp.Or(kept[id], s.keyHistories[id], new(admission.KeyHistory))
				k.History = kept[id]
			}
		}
	}
	s.keyHistories = kept
}
