package period

import (
	"maps"
	"slices"
	"time"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/wire"
)

// An edit can rename an account together with the variable of its key. Then only the key itself shows that the quota
// is the same. A controller has no keys, so it learns their hashes from the first node that runs the new revision,
// before that node gets any units.

// OwnersWithSecrets is Owners with the hashes of a node's keys and tokens, as in wire.Inventory.Secrets.
func OwnersWithSecrets(doc *config.Document, ids map[string]string) []quota.Owner {
	byWindow := map[string][]string{}
	add := func(windows []config.Window, id, scope string) {
		for _, w := range windows {
			if id != "" {
				byWindow[w.Name] = withHash(byWindow[w.Name], id+scope)
			}
		}
	}
	for _, provider := range slices.Sorted(maps.Keys(doc.Providers)) {
		for _, a := range doc.ProviderAccounts(provider) {
			for _, key := range a.Keys {
				add(a.Windows, ids[wire.KeyClosure(a.Name, key.Name)], "")
			}
		}
	}
	for _, w := range doc.Windows() {
		if w.Caller == "" {
			continue
		}
		for _, t := range doc.Callers[w.Caller].Tokens { // One token has a budget at each provider.
			add([]config.Window{w}, ids[wire.TokenClosure(t.ID())], doc.Providers[w.Provider].Upstream)
		}
	}
	owners := Owners(doc)
	for i := range owners {
		owners[i].Secrets = slices.Sorted(slices.Values(byWindow[owners[i].Window]))
	}
	return owners
}

// Identify applies OwnersWithSecrets of the configuration in force. A total that has lost its account continues at the
// one that has newly got its secret. It reports whether any secret is new.
func (b *Book) Identify(now time.Time, owners []quota.Owner) (changed bool) {
	secrets := make(map[string][]string, len(owners))
	for _, o := range owners {
		secrets[o.Window] = o.Secrets
	}
	for i, o := range b.owners {
		if found := secrets[o.Window]; len(found) > 0 && !slices.Equal(found, o.Secrets) {
			b.owners[i].Secrets, changed = found, true
		}
	}
	if changed {
		b.reassign(now)
		b.relate(now)
	}
	return changed
}

// RateOwners returns the owners of buckets and rolling windows, which have no ledger in a Book.
func RateOwners(all []quota.Owner) []quota.Owner {
	return slices.DeleteFunc(slices.Clone(all), func(o quota.Owner) bool { return o.Period })
}

// MovesBySecret lists those of MovesBetween that Moves cannot find, because only a secret connects the windows.
func MovesBySecret(from, to []quota.Owner) []Move {
	blind := slices.Clone(from)
	for i := range blind {
		blind[i].Secrets = nil
	}
	known := MovesBetween(blind, to)
	return slices.DeleteFunc(MovesBetween(from, to), func(m Move) bool {
		return slices.ContainsFunc(known, func(k Move) bool { return k.From.Window == m.From.Window })
	})
}
