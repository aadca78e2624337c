package period

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"maps"
	"path"
	"slices"
	"sort"
	"strings"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/quota"
)

// Usage must survive the renaming of accounts, providers and keys, which have no permanent ids. So a
// quota.Owner describes each window by its keys and upstreams, and this file matches the windows of two
// configurations.

// maxHashes bounds each list of an Owner, which is stored with every reservation.
const maxHashes = 32

// Owners describes all windows of a document, buckets too, ordered by name.
func Owners(doc *config.Document) []quota.Owner {
	all := map[string]quota.Owner{}
	for _, provider := range slices.Sorted(maps.Keys(doc.Providers)) {
		for _, a := range doc.ProviderAccounts(provider) {
			upstream := cmp.Or(a.Upstream, doc.Providers[provider].Upstream)
			for _, w := range a.Windows {
				o := all[w.Name]
				o.Window, o.Account, o.Limit = w.Name, a.Name, int64(w.Limit)
				o.Period, o.Length = w.Kind == config.Period, int64(a.Rules.Windows[w.Of].Per.Length())
				o.Providers, o.Upstreams = withHash(o.Providers, provider), withHash(o.Upstreams, upstream)
				for _, key := range a.Keys {
					o.Keys = withHash(o.Keys, cmp.Or(keySource(key.Auth), upstream)) // Without a key, the upstream identifies the quota.
				}
				all[w.Name] = o
			}
		}
	}
	for _, b := range doc.Budgets() {
		for _, w := range b.Windows {
			all[w.Name] = budgetOwner(doc, w, b.Rules)
		}
	}
	owners := slices.Collect(maps.Values(all))
	sort.Slice(owners, func(i, j int) bool { return owners[i].Window < owners[j].Window })
	return owners
}

// budgetOwner recognizes a budget by its provider's upstream together with any token or address of
// its caller, so either may be renamed.
func budgetOwner(doc *config.Document, w config.Window, rules *config.Plan) quota.Owner {
	c, upstream := doc.Callers[w.Caller], doc.Providers[w.Provider].Upstream
	o := quota.Owner{
		Window: w.Name, Account: path.Dir(w.Name), Limit: int64(w.Limit), Period: w.Kind == config.Period, Length: int64(rules.Windows[w.Of].Per.Length()),
		Providers: withHash(nil, w.Provider), Upstreams: withHash(nil, upstream),
	}
	add := func(identity string) { o.Keys = withHash(o.Keys, "caller\x00"+identity+"\x00"+upstream) }
	for _, t := range c.Tokens {
		add(t.SHA256 + keySource(config.Auth{Value: t.Value}))
	}
	for _, a := range c.Addresses {
		add(a.String())
	}
	if o.Keys == nil {
		add(w.Caller)
	}
	return o
}

// keySource says where a key is read from. Controllers do not have the key itself.
func keySource(a config.Auth) string {
	var parts []string
	for _, ref := range []*config.SecretRef{a.Value, a.Username, a.Password} {
		if ref != nil {
			parts = append(parts, ref.Env, ref.File)
		}
	}
	return strings.Join(parts, "\x00")
}

// KeyMoves maps each key that a change renames, as ACCOUNT/KEY, to its new name. A removed key is listed, with an
// empty name, only if another key of the earlier configuration takes over its name.
func KeyMoves(before, after *config.Document) map[string]string {
	if before == nil {
		return nil
	}
	from, to := keySources(before), keySources(after)
	arrived := map[string]string{} // It maps the source of a key to its new name.
	for _, name := range slices.Sorted(maps.Keys(to)) {
		if to[name] != from[name] {
			arrived[to[name]] = name
		}
	}
	moves := map[string]string{}
	for name, source := range from {
		if source != to[name] && (arrived[source] != "" || slices.Contains(slices.Collect(maps.Values(from)), to[name])) {
			moves[name] = arrived[source]
		}
	}
	return moves
}

func keySources(doc *config.Document) map[string]string {
	all := map[string]string{}
	for provider := range doc.Providers {
		for _, a := range doc.ProviderAccounts(provider) {
			for _, key := range a.Keys {
				if source := keySource(key.Auth); source != "" {
					all[a.Name+"/"+key.Name] = source
				}
			}
		}
	}
	return all
}

// withHash adds a hash of text to the list. The text itself is not stored, because the name of a
// variable may be a secret that was pasted by mistake.
func withHash(list []string, text string) []string {
	sum := sha256.Sum256([]byte(text))
	if hash := hex.EncodeToString(sum[:6]); len(list) < maxHashes && !slices.Contains(list, hash) {
		return append(list, hash)
	}
	return list
}

func overlap(a, b []string) bool {
	return slices.ContainsFunc(a, func(x string) bool { return slices.Contains(b, x) })
}

func sameKindAndLength(a, b quota.Owner) bool { return a.Period == b.Period && a.Length == b.Length }

// Successors finds for each earlier window the index of the window that continues it, or -1. Keys decide
// before names, so that totals survive renames and swaps; names decide when the keys were replaced.
// Several windows may merge into one.
func Successors(before, after []quota.Owner) []int {
	s := succession{before: before, after: after, next: slices.Repeat([]int{-1}, len(before)), from: make([][]quota.Owner, len(after))}
	named := make(map[string]int, len(after))
	for j, o := range after {
		named[o.Window] = j
	}
	// 1. Same name and a common key.
	for i, o := range before {
		if j, ok := named[o.Window]; ok && overlap(o.Keys, after[j].Keys) {
			s.link(i, j)
		}
	}
	// 2. A common key.
	s.linkBest(func(o quota.Owner, j int) bool {
		// Providers may share a key and have quotas of their own: removing one changes no other.
		return overlap(o.Keys, after[j].Keys) && (s.from[j] == nil || overlap(o.Providers, after[j].Providers))
	})
	// 3. Same name, unless another account continues there.
	for i, o := range before {
		if j, ok := named[o.Window]; ok && s.next[i] < 0 && (s.from[j] == nil || (s.from[j][0].Window == o.Window && s.from[j][0].Lineage == o.Lineage)) {
			s.link(i, j)
		}
	}
	// 4. A renamed window of the same account.
	s.linkBest(func(o quota.Owner, j int) bool {
		return o.Window != "" && o.Account == after[j].Account && s.from[j] == nil
	})
	// 5. The same secret in another variable or file. One key may have a quota at each API. An account whose secret
	// was known before has a total of its own; a new one has none until Identify.
	s.linkBest(func(o quota.Owner, j int) bool {
		isNew := !slices.ContainsFunc(s.from[j], func(x quota.Owner) bool { return len(x.Secrets) > 0 })
		return isNew && overlap(o.Secrets, after[j].Secrets) && overlap(o.Upstreams, after[j].Upstreams)
	})
	return s.next
}

// succession is the state of Successors. next[i] == j exactly if from[j] contains before[i].
type succession struct {
	before, after []quota.Owner
	next          []int
	from          [][]quota.Owner
}

func (s *succession) link(i, j int) { s.next[i], s.from[j] = j, append(s.from[j], s.before[i]) }

// linkBest links the remaining windows to those that fit, the most similar pairs first.
func (s *succession) linkBest(fits func(o quota.Owner, j int) bool) {
	type pair struct{ i, j, score int }
	var pairs []pair
	for i, o := range s.before {
		if s.next[i] >= 0 {
			continue
		}
		for j, candidate := range s.after {
			if sameKindAndLength(o, candidate) && fits(o, j) {
				pairs = append(pairs, pair{i, j, similarity(o, candidate)})
			}
		}
	}
	sort.SliceStable(pairs, func(i, j int) bool { return pairs[i].score > pairs[j].score })
	for _, p := range pairs {
		o := s.before[p.i]
		// Two windows of one account have counted the same requests, so merging would double them.
		twice := slices.ContainsFunc(s.from[p.j], func(x quota.Owner) bool { return x.Account == o.Account && x.Window != o.Window })
		if s.next[p.i] < 0 && !twice {
			s.link(p.i, p.j)
		}
	}
}

// similarity scores how alike two owners are. Each criterion outweighs all later ones together.
func similarity(a, b quota.Owner) (score int) {
	for _, same := range []bool{overlap(a.Providers, b.Providers), overlap(a.Upstreams, b.Upstreams), path.Base(a.Window) == path.Base(b.Window), a.Limit == b.Limit} {
		score *= 2
		if same {
			score++
		}
	}
	return score
}

// Move is a window that continues under another name.
type Move struct{ From, To quota.Owner }

// Moves lists the windows that a change renames or merges. before may be nil.
func Moves(before, after *config.Document) []Move {
	if before == nil {
		return nil
	}
	return MovesBetween(Owners(before), Owners(after))
}

// MovesBetween is Moves for two lists of owners.
func MovesBetween(from, to []quota.Owner) (moves []Move) {
	for i, j := range Successors(from, to) {
		if j >= 0 && from[i].Window != to[j].Window {
			moves = append(moves, Move{from[i], to[j]})
		}
	}
	return moves
}
