package config

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
)

// maxAccounts is how many accounts a provider may have, and an account keys.
const maxAccounts = 100

// sharedUse is how providers use an account of the document.
type sharedUse struct {
	plan  string   // of the first provider
	auths []string // types that its keys were compared with
}

// accounts checks those that providers share, and that somebody uses them.
func (r *report) accounts(doc *Document) {
	shared := map[string]*sharedUse{}
	for _, provider := range doc.providerNames() {
		p := doc.Providers[provider]
		r.providerAccounts(child("providers", provider), &p, doc, shared)
	}
	for _, name := range sortedKeys(doc.Accounts) {
		path, a := child("accounts", name), doc.Accounts[name]
		r.planWord(path, name)
		if a.Use != "" {
			r.refuse(child(path, "use"), "a top-level account cannot refer to another account", "write its plan and keys here")
			continue
		}
		use, plan := shared[name], a.Plan
		if plan != "" {
			r.planNamed(child(path, "plan"), plan, doc)
		} else if use != nil {
			plan = use.plan
		}
		r.account(path, a, doc.Plans[plan])
		if a.Upstream != "" || a.Auth != nil {
			r.refuse(path, "a shared account cannot set upstream or auth", "define the account at the provider, or leave them out: each provider has its own")
		}
		if use == nil {
			r.warn(path, "no provider uses this account", "write `accounts: {main: {use: "+name+"}}` at a provider, or remove it")
		}
	}
}

// splitConversations warns of most_left at a provider of language models, which keeps state for
// each account.
func (r *report) splitConversations(path string, p *Provider, doc *Document) {
	if p.Pick != PickMostLeft || len(p.Accounts) < 2 {
		return
	}
	for _, a := range p.Accounts {
		account := cmp.Or(doc.Accounts[a.Use], a)
		if servesModels(doc.Plans[cmp.Or(account.Plan, p.Plan)]) {
			r.warn(child(path, "pick"), "most_left splits conversations over accounts, which share no prompt cache, stored responses or files",
				"use in_order, unless each request stands alone")
			return
		}
	}
}

// servesModels guesses from a plan, which may be nil, whether it is for language models. Only they are
// overloaded one at a time; a 429 that is busy may be the limit of any single route.
func servesModels(plan *Plan) bool {
	isOverload := func(s Signal) bool { return s.Means == MeansBusy && s.Status >= 500 }
	return plan != nil && (plan.Unit == "tokens" || slices.ContainsFunc(plan.Signals, isOverload))
}

// sameSecrets warns of a secret that is named twice. In two accounts its quota would be
// counted twice. The document has no problems.
func (r *report) sameSecrets(doc *Document) {
	type holder struct{ account, key string }
	first := map[SecretRef]holder{}
	for _, provider := range doc.providerNames() {
		for _, account := range doc.ProviderAccounts(provider) {
			for _, key := range account.Keys {
				ref := cmp.Or(key.Auth.Value, key.Auth.Username)
				if ref == nil {
					continue
				}
				this := holder{account.Name, key.Name}
				other, known := first[*ref]
				switch path := cmp.Or(key.path, child(child("providers", provider), "auth")); {
				case !known:
					first[*ref] = this
				case other == this: // the account is used by several providers
				case other.account == this.account:
					r.warn(path, "is the same secret as key "+other.key, "remove it, or refer to a different secret")
				default:
					r.warn(path, "is also the key of account "+other.account+": its quota is counted twice", "define the account once, under the top-level accounts, and refer to it with `use`")
				}
			}
		}
	}
}

func (r *report) planNamed(path, name string, doc *Document) {
	if doc.Plans[name] == nil {
		r.unknown(path, "plan", name, func() []string {
			return slices.Compact(slices.Sorted(slices.Values(append(sortedKeys(doc.Plans), builtInNames()...))))
		})
	}
}

func (r *report) providerAccounts(path string, p *Provider, doc *Document, shared map[string]*sharedUse) {
	if p.Plan != "" {
		r.planNamed(child(path, "plan"), p.Plan, doc)
	}
	at, names := child(path, "accounts"), sortedKeys(p.Accounts)
	if r.given(at) && len(names) == 0 {
		r.refuse(at, "no accounts are defined", "add one, or remove the section: the provider then uses only the key in auth")
	}
	if len(names) == 0 && (p.Order != nil || p.Pick != "") {
		r.warn(path, "order and pick have no effect without accounts", "remove them")
	}
	if len(names) > maxAccounts {
		r.refuse(at, "has more than "+strconv.Itoa(maxAccounts)+" accounts", "use fewer")
		return
	}
	if len(names) > 0 && slices.Contains(p.Order, DefaultAccount) && p.Accounts[DefaultAccount] == nil {
		r.unreadable(child(path, "order"), &Problem{Message: "names the account default, which accounts does not list", Remedy: "add `default: {}` to accounts; it takes the provider's key"})
	}
	r.order(child(path, "order"), "account", p.Order, names)
	r.splitConversations(path, p, doc)
	if len(names) > 0 {
		r.unusedSecrets(child(path, "auth"), &p.Auth)
	}
	uses := map[string]string{}
	for _, name := range names {
		a, where := p.Accounts[name], child(at, name)
		r.planWord(where, name)
		if a.Use == "" {
			r.ownAccount(where, a, p, doc)
			continue
		}
		if doc.Accounts[a.Use] == nil {
			r.unknown(child(where, "use"), "account", a.Use, func() []string { return sortedKeys(doc.Accounts) })
		}
		if a.Plan != "" || a.Renews != nil || a.Order != nil || a.Keys != nil || a.Usage != nil || a.Upstream != "" || a.Auth != nil {
			r.refuse(where, "cannot combine use with other settings", "write them at accounts."+child("", a.Use))
		}
		if other, twice := uses[a.Use]; twice {
			r.refuse(child(where, "use"), "account "+other+" already refers to the same account", "use it once")
		}
		uses[a.Use] = name
		r.sharedAccount(child(where, "use"), a.Use, p, doc, shared)
	}
}

func (r *report) ownAccount(path string, a *Account, p *Provider, doc *Document) {
	plan := p.Plan
	if a.Plan != "" {
		plan = a.Plan
		r.planNamed(child(path, "plan"), plan, doc)
	} else if plan == "" {
		r.refuse(child(path, "plan"), "is missing", "set the plan of the provider or of the account")
	}
	r.account(path, a, doc.Plans[plan])
	if a.Upstream != "" {
		r.upstream(child(path, "upstream"), a.Upstream, a.sentBy(p))
	}
	if a.Auth != nil {
		r.auth(child(path, "auth"), a.Auth, len(a.Keys) == 0)
		if len(a.Keys) == 0 {
			return
		}
		r.unusedSecrets(child(path, "auth"), a.Auth)
	}
	r.keys(path, a, a.sentBy(p))
}

func (r *report) unusedSecrets(path string, a *Auth) {
	for _, s := range a.secrets() {
		if s.ref != nil {
			r.warn(child(path, s.field()), "is not used: the accounts have their own keys", "remove it")
		}
	}
}

// sharedAccount checks an account of the document with a provider that uses it.
func (r *report) sharedAccount(path, name string, p *Provider, doc *Document, shared map[string]*sharedUse) {
	a := doc.Accounts[name]
	if a == nil {
		return
	}
	use := shared[name]
	if use == nil {
		use = &sharedUse{plan: p.Plan}
		shared[name] = use
	}
	switch {
	case a.Plan != "":
	case p.Plan == "":
		r.refuse(path, "has no plan", "set accounts."+child("", name)+".plan")
	case use.plan != p.Plan:
		r.refuse(path, "is used with another plan elsewhere", "set accounts."+child("", name)+".plan")
	}
	if !slices.Contains(use.auths, p.Auth.Type) {
		use.auths = append(use.auths, p.Auth.Type)
		r.keys(child("accounts", name), a, p.Auth)
	}
}

// account checks what does not depend on the provider. plan is nil if it is not known.
func (r *report) account(path string, a *Account, plan *Plan) {
	if a.Renews != nil {
		at := child(path, "renews")
		if a.Renews.At.Weekday > 0 {
			r.refuse(child(at, "at"), "must not include a day of the week", "write the time alone")
		}
		if !isZone(a.Renews.Zone) {
			r.refuse(child(at, "zone"), "is not a time zone", `write UTC, or a name such as "Europe/Berlin"`)
		}
	}
	if len(a.Keys) > maxAccounts {
		r.refuse(child(path, "keys"), "has more than "+strconv.Itoa(maxAccounts)+" keys", "use fewer")
		return
	}
	names := make([]string, 0, len(a.Keys))
	for i, key := range a.Keys {
		at := item(child(path, "keys"), i)
		r.planWord(child(at, "name"), key.Name)
		if slices.Contains(names, key.Name) {
			r.refuse(child(at, "name"), "another key has this name", "give each key a unique name; unnamed keys are numbered 1, 2, ...")
		}
		names = append(names, key.Name)
		for _, s := range key.secrets() {
			if s.ref != nil {
				r.secret(at, s)
			}
		}
	}
	r.order(child(path, "order"), "key", a.Order, names)
	if a.Usage != nil {
		r.usage(child(path, "usage"), a.Usage, plan)
	}
}

// keys compares an account's keys with what auth wants.
func (r *report) keys(path string, a *Account, auth Auth) {
	at := child(path, "keys")
	switch {
	case auth.Type == AuthNone && len(a.Keys) > 0:
		r.refuse(at, "auth type none has no keys", "set auth.type to define how keys are sent, or remove them")
	case auth.Type != AuthNone && len(a.Keys) == 0:
		r.refuse(at, "there is no key", "write `keys: [{value_env: NAME_OF_THE_VARIABLE}]`")
	}
	if auth.Type == AuthNone {
		return
	}
	for i := range a.Keys {
		key := a.Keys[i].auth(Auth{Type: auth.Type})
		r.authShape(item(at, i), &key, true, false)
	}
}

func (r *report) order(path, what string, order, names []string) {
	if len(order) > maxAccounts {
		r.refuse(path, "has too many names", "name each "+what+" once")
		return
	}
	for i, name := range order {
		if !slices.Contains(names, name) {
			r.unknown(item(path, i), what, name, func() []string { return names })
		}
		if slices.Contains(order[:i], name) {
			r.refuse(item(path, i), "is listed twice", "name each once")
		}
	}
}

func (r *report) usage(path string, u *Usage, plan *Plan) {
	url, query, _ := strings.Cut(u.URL, "?")
	if _, problem := parseUpstream(strings.TrimSuffix(url, "/")); problem != nil {
		r.refuse(child(path, "url"), problem.Message, problem.Remedy)
	} else {
		r.usageQuery(child(path, "url"), query)
	}
	if u.Auth != nil {
		r.auth(child(path, "auth"), u.Auth, true)
	}
	r.usageFields(path, u, plan)
}

func (r *report) usageQuery(path, query string) {
	if strings.ContainsFunc(query, notVisible) || strings.ContainsAny(query, " #") {
		r.refuse(path, "has a character that is not allowed in a query", "escape it")
	}
}

// usageFields checks what a probe reads. plan is nil if it is not known.
func (r *report) usageFields(path string, u *Usage, plan *Plan) {
	if plan != nil {
		r.windowNamed(child(path, "window"), u.Window, plan)
	}
	r.jsonPath(child(path, "used"), u.Used)
	if u.Limit != "" {
		r.jsonPath(child(path, "limit"), u.Limit)
	}
	if u.AsOf != "" {
		r.jsonPath(child(path, "as_of"), u.AsOf)
	}
}
