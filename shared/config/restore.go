package config

import (
	"cmp"
	"net/url"
	"slices"
	"strings"
)

// A restore undoes changes of settings. It must not undo a rotation, because the old token or key may have leaked.

// Restored returns an old revision with the tokens and keys of d, which is in force. The warnings name what
// therefore stays as it is now. The error is Problems.
func (d *Document) Restored(old *Document) (doc *Document, warnings []Problem, err error) {
	doc, _, err = ParsePublished(old.JSON()) // This copy may be changed.
	if err != nil {
		return nil, nil, err
	}
	r := restorer{report: newReport(), present: d, doc: doc}
	r.keepTokens()
	doc.keylessURLs = map[string]bool{}
	for _, name := range doc.providerNames() {
		// The URL was accepted once. Its part is taken for a key only if auth has changed since.
		now, exists := d.Providers[name]
		doc.keylessURLs[name] = !exists || same(treeOf(now.Auth), treeOf(doc.Providers[name].Auth))
		r.keepKeys(name)
		r.keepSocketKey(name)
	}
	r.dropUnusedAccounts()
	for _, p := range keysInURLs(d, doc) {
		r.refuse(p.Path, p.Message, "print the revision with apiproxy config get REVISION, move the key into auth or add url_has_no_key: true, and run apiproxy config apply")
	}
	if r.problems != nil {
		return nil, nil, r.problems
	}
	if r.warnings == nil {
		return old, nil, nil
	}
	doc, _, err = ParsePublished(doc.JSON())
	if err != nil {
		return nil, nil, withoutLines(err)
	}
	return doc.WithPresets(old.Presets()), r.warnings, nil
}

// restorer gives doc the secrets of present.
type restorer struct {
	*report
	present, doc *Document
}

// keepTokens makes no token valid that is invalid now. A caller that comes back has none.
func (r restorer) keepTokens() {
	isSame := func(a, b Token) bool { return a.ID() == b.ID() }
	renamed := slices.DeleteFunc(sortedKeys(r.present.Callers), func(name string) bool { return r.doc.Callers[name] != nil })
	for _, name := range sortedKeys(r.doc.Callers) {
		caller, now := r.doc.Callers[name], r.present.Callers[name]
		sharesToken := func(other string) bool {
			return slices.ContainsFunc(r.present.Callers[other].Tokens, func(t Token) bool {
				return slices.ContainsFunc(caller.Tokens, func(own Token) bool { return isSame(own, t) })
			})
		}
		if i := slices.IndexFunc(renamed, sharesToken); now == nil && i >= 0 {
			now = r.present.Callers[renamed[i]]
			renamed = slices.Delete(renamed, i, i+1)
		}
		tokens := cmp.Or(now, &Caller{}).Tokens
		if !slices.EqualFunc(caller.Tokens, tokens, isSame) {
			caller.Tokens = tokens
			r.warn(child(child("callers", name), "tokens"), "a restore keeps the tokens as they are now", "for a new token, run apiproxy callers rotate "+name)
		}
	}
}

// keysOfAccounts returns the keys of a provider by the labels of its accounts, also where it has no plan.
func (d *Document) keysOfAccounts(provider string) map[string][]AccountKey {
	p, exists := d.Providers[provider]
	if exists && p.Accounts == nil {
		return map[string][]AccountKey{DefaultAccount: {{Name: "1", Auth: p.Auth}}}
	}
	keys := map[string][]AccountKey{}
	for _, a := range d.ProviderAccounts(provider) {
		keys[a.Label] = a.Keys
	}
	return keys
}

// mark is the secretMark of the key; empty where none is sent.
func (k AccountKey) mark() string { return secretMark(treeOf(k.Auth)) }

// upstreamOf returns the URL to which an account of a provider sends its keys.
func (d *Document) upstreamOf(provider, label string) string {
	p := d.Providers[provider]
	if a := p.Accounts[label]; a != nil {
		return cmp.Or(cmp.Or(d.Accounts[a.Use], a).Upstream, p.Upstream)
	}
	return p.Upstream
}

// sameOrigin reports whether two URLs have one scheme, host and port. Otherwise they may be of two vendors,
// and neither may get the key of the other.
func sameOrigin(a, b string) bool {
	first, firstErr := url.Parse(a)
	second, secondErr := url.Parse(b)
	return firstErr == nil && secondErr == nil && first.Scheme == second.Scheme && strings.EqualFold(first.Host, second.Host)
}

// keepSocketKey is keepKeys for sockets that have a key of their own in both revisions.
func (r restorer) keepSocketKey(provider string) {
	old, now := r.doc.Providers[provider], r.present.Providers[provider]
	had, has := old.WebSocket, now.WebSocket
	if !had.HasSecret() || !has.HasSecret() || had.Auth.Type != has.Auth.Type {
		return
	}
	key := AccountKey{Auth: *has.Auth}
	if key.mark() != secretMark(treeOf(had.Auth)) && sameOrigin(cmp.Or(had.HTTPUpstream(), old.Upstream), cmp.Or(has.HTTPUpstream(), now.Upstream)) {
		had.Auth = new(key.key().auth(*had.Auth))
		r.warn(child(child(child("providers", provider), "websocket"), "auth"), "a restore keeps the key as it is now", "to change it, use apiproxy providers set")
	}
}

// keepKeys gives each account of a provider the keys that it has now. One that does not exist now, or sends
// its keys in another way or to another origin, keeps those of its own that no command has removed.
func (r restorer) keepKeys(provider string) {
	path := child("providers", provider)
	had, has := r.doc.keysOfAccounts(provider), r.present.keysOfAccounts(provider)
	isRemoved := func(k AccountKey) bool { return slices.Contains(r.present.commands.RemovedSecrets, k.mark()) }
	for _, label := range sortedKeys(had) {
		now := label
		if len(had) == 1 && len(has) == 1 { // The only account may have another name now.
			now = sortedKeys(has)[0]
		}
		keys := has[now]
		if keys == nil || keys[0].Auth.Type != had[label][0].Auth.Type || !sameOrigin(r.doc.upstreamOf(provider, label), r.present.upstreamOf(provider, now)) {
			keys = slices.DeleteFunc(slices.Clone(had[label]), isRemoved)
		}
		switch {
		case slices.EqualFunc(keys, had[label], func(a, b AccountKey) bool { return a.mark() == b.mark() }):
		case len(keys) > 0:
			r.setKeys(provider, label, keys)
			r.warn(path, "a restore keeps the keys as they are now", "to change them, use apiproxy keys")
		case len(r.doc.Providers[provider].Accounts) > 1:
			r.dropAccount(provider, label)
			r.warn(child(child(path, "accounts"), label), "is not restored, because a command has removed its keys", "add the account again, with a valid key")
		default:
			r.refuse(path, "a command has removed the key that it has in this revision, and a restore cannot bring that back",
				"print the revision with apiproxy config get REVISION, correct the key, and run apiproxy config apply")
		}
	}
}

// setKeys writes keys where the provider has those of an account, in the order of their use.
func (r restorer) setKeys(provider, label string, keys []AccountKey) {
	p := r.doc.Providers[provider]
	defer func() { r.doc.Providers[provider] = p }()
	if p.Accounts == nil && (len(keys) == 1 || p.Plan == "") { // Several keys need an account, and that needs a plan.
		p.Auth = keys[0].key().auth(p.Auth)
		return
	}
	if p.Accounts == nil {
		p.Accounts, p.Auth = map[string]*Account{label: {}}, new(Key).auth(p.Auth)
	}
	account := cmp.Or(r.doc.Accounts[p.Accounts[label].Use], p.Accounts[label])
	if account.Auth != nil {
		account.Auth = new(new(Key).auth(*account.Auth))
	}
	account.Keys, account.Order = nil, nil
	var order []string
	for _, k := range keys {
		account.Keys, order = append(account.Keys, *k.key()), append(order, k.Name)
	}
	if !slices.IsSortedFunc(order, compareNames) {
		account.Order = order
	}
}

func (k AccountKey) key() *Key {
	return &Key{Name: k.Name, Username: k.Auth.Username, Password: k.Auth.Password, Value: k.Auth.Value}
}

// dropUnusedAccounts removes the shared accounts that have a removed key and that no provider uses. Such a key
// would count as restored, and the next edit of the file could use it.
func (r restorer) dropUnusedAccounts() {
	for _, name := range sortedKeys(r.doc.Accounts) {
		isUsed := slices.ContainsFunc(r.doc.providerNames(), func(provider string) bool {
			return slices.ContainsFunc(r.doc.ProviderAccounts(provider), func(a ResolvedAccount) bool { return a.Name == name })
		})
		isRemoved := func(k Key) bool { return slices.Contains(r.present.commands.RemovedSecrets, secretMark(treeOf(k))) }
		if !isUsed && slices.ContainsFunc(r.doc.Accounts[name].Keys, isRemoved) {
			delete(r.doc.Accounts, name)
			r.warn(child("accounts", name), "is not restored, because a command has removed a key of it", "add the account again, with a valid key")
		}
	}
}

func (r restorer) dropAccount(provider, label string) {
	p := r.doc.Providers[provider]
	delete(p.Accounts, label)
	p.Order = slices.DeleteFunc(p.Order, func(name string) bool { return name == label })
	r.doc.Providers[provider] = p
}
