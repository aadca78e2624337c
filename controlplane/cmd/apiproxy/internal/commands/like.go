package commands

import (
	"bytes"
	"encoding/json"
	"maps"
	"net"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"apiproxy.internal/shared/config"
)

// maxAccountStem leaves room for a number in the 32 characters of an account's name.
const maxAccountStem = 27

var hostLabel = regexp.MustCompile(`^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$`)

// likePatch adds a copy of the provider like at another host. The accounts of the original
// become accounts of the document, which both use; their totals follow their keys.
func (a *app) likePatch(doc *config.Document, name, like, network string, fields object) (object, error) {
	err := checkProvider(doc, like)
	if err != nil {
		return nil, err
	}
	original := doc.Providers[like]
	added := original
	added.Prefix = "/" + name + "/"
	if network != "" {
		added.Upstream, err = atNetwork(original.Upstream, network)
	}
	if err != nil {
		return nil, err
	}
	if original.WebSocket != nil {
		added.WebSocket = new(*original.WebSocket)
		added.WebSocket.Upstream = "" // it leads to the original's network
		upstream := added.Upstream
		_ = json.Unmarshal(encode(fields["upstream"]), &upstream) // the controller reports any other value
		added.WebSocket.Pushed = pushedAt(doc, like, name, upstream)
	}
	providers, patch := object{}, object{}
	if limit := doc.RateLimit.PerProvider[like]; limit != nil {
		patch["rate_limit"] = object{"per_provider": object{name: limit}}
	}
	if original.Plan == "" && original.Accounts == nil {
		a.warn("%s has no plan, so there is no quota to share; to add a plan, first run apiproxy providers set %[1]s preset=PRESET", like)
	} else {
		s := shareAccounts(doc, like)
		if len(s.uses) == 0 {
			return nil, misuse("every account of %s overrides upstream or auth, so none can be shared", like)
		}
		for _, label := range s.skipped {
			a.warn("%s will not share the account %s, which overrides upstream or auth", name, label)
		}
		added.Accounts = s.uses
		added.Order = slices.DeleteFunc(slices.Clone(original.Order), func(label string) bool { return s.uses[label] == nil })
		added.Auth.Username, added.Auth.Password, added.Auth.Value = nil, nil, nil
		if len(s.moved) > 0 {
			patch["accounts"], providers[like] = s.moved, s.original
		}
	}
	providers[name] = overridden(asObject(added), fields)
	patch["providers"] = providers
	if callers := copiedRules(doc, name, like); len(callers) > 0 {
		patch["callers"] = callers
	}
	a.warnOfCallers(doc, name, like)
	return patch, nil
}

// copiedRules is the patch that gives each caller its allow and deny of like at the provider name.
func copiedRules(doc *config.Document, name, like string) object {
	callers := object{}
	for caller, c := range doc.Callers {
		rules := object{}
		if c.Allow[like] != nil {
			rules["allow"] = object{name: c.Allow[like]}
		}
		if c.Deny[like] != nil {
			rules["deny"] = object{name: c.Deny[like]}
		}
		if len(rules) > 0 {
			callers[caller] = rules
		}
	}
	return callers
}

// warnOfCallers names the lists of providers, which are not extended, because a caller could then do more.
func (a *app) warnOfCallers(doc *config.Document, name, like string) {
	for _, caller := range slices.Sorted(maps.Keys(doc.Callers)) {
		c := doc.Callers[caller]
		if c.MayUse(like) && !c.MayUse(name) {
			a.warn("the caller %s may not use %s until you add it to the caller's providers", caller, name)
		}
	}
}

// atNetwork replaces the first label of an upstream's host, which is where vendors name the network.
func atNetwork(upstream, network string) (string, error) {
	if !hostLabel.MatchString(network) {
		return "", misuse("--network must be the first DNS label of the host name, such as base-mainnet; for a full URL, use upstream=URL")
	}
	u, err := url.Parse(upstream)
	if err != nil || strings.Count(u.Hostname(), ".") < 2 || net.ParseIP(u.Hostname()) != nil {
		return "", misuse("the host name of %s has no network label; use upstream=URL instead of --network", upstream)
	}
	_, domain, _ := strings.Cut(u.Host, ".")
	u.Host = network + "." + domain
	return u.String(), nil
}

// sharing is what lets another provider use the accounts of a provider.
type sharing struct {
	uses     map[string]*config.Account // the other provider's accounts
	moved    map[string]*config.Account // the new accounts of the document
	original object                     // the patch of the provider itself
	skipped  []string                   // accounts that are tied to their own host or auth
}

func shareAccounts(doc *config.Document, provider string) sharing {
	p, replaced := doc.Providers[provider], object{}
	s := sharing{uses: map[string]*config.Account{}, moved: map[string]*config.Account{}, original: object{"accounts": replaced}}
	accounts := p.Accounts
	if accounts == nil {
		only := &config.Account{}
		if p.Auth.Type != config.AuthNone {
			only.Keys = []config.Key{{Username: p.Auth.Username, Password: p.Auth.Password, Value: p.Auth.Value}}
		}
		accounts = map[string]*config.Account{config.DefaultAccount: only}
		s.original["auth"] = removing(asObject(config.Key{Username: p.Auth.Username, Password: p.Auth.Password, Value: p.Auth.Value}))
	}
	for _, label := range slices.Sorted(maps.Keys(accounts)) {
		switch account := accounts[label]; {
		case account.Use != "":
			s.uses[label] = account
		case account.Upstream != "" || account.Auth != nil:
			s.skipped = append(s.skipped, label)
		default:
			name := s.freeName(doc, strings.TrimSuffix(provider+"-"+label, "-"+config.DefaultAccount))
			s.moved[name], s.uses[label] = account, &config.Account{Use: name}
			replaced[label] = overridden(removing(asObject(account)), object{"use": name})
		}
	}
	return s
}

// freeName is a valid name for an account of the document that none has yet.
func (s *sharing) freeName(doc *config.Document, stem string) string {
	stem = strings.ReplaceAll(stem[:min(len(stem), maxAccountStem)], "_", "-")
	name := stem
	for n := 2; doc.Accounts[name] != nil || s.moved[name] != nil; n++ {
		name = stem + "-" + strconv.Itoa(n)
	}
	return name
}

// setPatch changes fields of a provider. If it shares an account, a new preset is a change of that
// account's plan: the other providers follow, and this one stays at its network.
func setPatch(doc *config.Document, name string, fields object) object {
	p, providers := doc.Providers[name], object{name: fields}
	patch := object{"providers": providers}
	var presetName string
	_ = json.Unmarshal(encode(fields["preset"]), &presetName) // the controller reports any other value
	preset, err := presetOf(presetName)
	if presetName == "" || err != nil || preset.Plan == "" || fields["plan"] != nil {
		return patch
	}
	_, given := fields["websocket"]
	if !given && preset.WebSocket != nil && p.WebSocket != nil && p.WebSocket.Pushed != nil {
		fields["websocket"] = object{"pushed": p.WebSocket.Pushed} // The price belongs to the network.
	}
	for _, account := range p.Accounts {
		shared := doc.Accounts[account.Use]
		if shared == nil {
			continue
		}
		if fields["upstream"] == nil && !isPresetUpstream(p.Upstream) {
			fields["upstream"] = p.Upstream
		}
		if shared.Plan != "" && len(p.Accounts) > 1 { // which of them is meant is not known
			continue
		}
		if shared.Plan != "" {
			patch["accounts"] = object{account.Use: object{"plan": preset.Plan}}
		}
		for other, q := range doc.Providers {
			uses := slices.ContainsFunc(slices.Collect(maps.Values(q.Accounts)), func(a *config.Account) bool { return a.Use == account.Use })
			if uses && other != name && (shared.Plan == "" || len(q.Accounts) == 1) {
				providers[other] = object{"plan": preset.Plan}
			}
		}
	}
	return patch
}

// asObject is a part of a document as a level of a patch. Numbers keep their digits.
func asObject(part any) (o object) {
	decoder := json.NewDecoder(bytes.NewReader(encode(part)))
	decoder.UseNumber()
	_ = decoder.Decode(&o) // it has just been encoded
	return o
}

// removing turns an object into the patch that removes its fields.
func removing(o object) object {
	for field := range o {
		o[field] = nil
	}
	return o
}

// overridden writes fields into base, level by level.
func overridden(base, fields object) object {
	for field, value := range fields {
		inner, isLevel := value.(object)
		old, wasLevel := base[field].(object)
		if isLevel && wasLevel {
			value = overridden(old, inner)
		}
		base[field] = value
	}
	return base
}
