package config

import (
	"crypto/sha256"
	"fmt"
	"net/netip"
	"strings"

	"apiproxy.internal/shared/files/secretfile"
)

// maxTokens bounds the tokens of one caller: each is looked at when a request is checked.
const maxTokens = 16

var generatedToken = lazyRegexp(TokenPrefix + "[A-Z2-7]{26}")

// callers checks names, tokens, addresses, providers, allow and deny. Budgets have rules of their own.
func (r *report) callers(doc *Document) {
	tokens, addresses := map[string]string{}, map[netip.Prefix]string{}
	for _, name := range sortedKeys(doc.Callers) {
		c, path := doc.Callers[name], child("callers", name)
		switch identified := len(c.Tokens)+len(c.Addresses) > 0; {
		case !isProviderName(name):
			r.refuse(path, "is not a valid caller name", "use 1 to 63 of a-z 0-9 _ -, the first a letter or digit")
		case name == Anonymous && identified:
			r.refuse(path, "stands for all requests that identify no caller, so it has no tokens or addresses", "give them to a caller with another name")
		case name != Anonymous && !identified:
			r.warn(path, "has no token and no address, so no request can match it", "add tokens or addresses")
		}
		r.tokens(child(path, "tokens"), c, tokens)
		for i, prefix := range c.Addresses {
			at := item(child(path, "addresses"), i)
			if other, taken := addresses[prefix.Masked()]; taken && prefix.IsValid() {
				r.refuse(at, "is also listed at "+other, "give a range to one caller; a narrower one within it may belong to another")
			}
			addresses[prefix.Masked()] = at
		}
		if c.Providers != nil {
			r.allowedProviders(child(path, "providers"), *c.Providers, doc)
		}
		r.requestRules(child(path, "allow"), c.Allow, doc)
		r.requestRules(child(path, "deny"), c.Deny, doc)
	}
	if doc.Proxy.UnknownCallers == UnknownRefuse && len(doc.Callers) == 0 {
		r.warn("proxy.unknown_callers", "there are no callers, so every request gets 401", "add one with apiproxy callers add")
	}
}

// tokens checks those of one caller; seen has the path of each Token.ID so far.
func (r *report) tokens(path string, c *Caller, seen map[string]string) {
	if len(c.Tokens) > maxTokens {
		r.refuse(path, fmt.Sprintf("has more than %d tokens", maxTokens), "remove those that are no longer used")
		return
	}
	for i, t := range c.Tokens {
		at := item(path, i)
		switch name := c.TokenName(i); {
		case !isPlanWord(name):
			r.refuse(child(at, "name"), "is not a valid token name", "use 1 to 32 of a-z 0-9 -")
		case c.TokenIndex(name) != i:
			r.refuse(child(at, "name"), "another token of this caller has the same name", "give each token a unique name; unnamed tokens are numbered 1, 2, ...")
		}
		hash, hashed := t.Hash()
		switch {
		case (t.SHA256 == "") == (t.Value == nil):
			r.refuse(at, "needs exactly one of sha256, value_env and value_file", "generate a token with apiproxy callers add, or refer to your own by hash, variable or file")
			continue
		case t.Value != nil && generatedToken().MatchString(t.Value.Env+t.Value.File):
			r.refuse(child(at, namedSecret{"value", t.Value}.field()), "holds the token itself, which every reader of the configuration would see", "write the name of its variable or file, or use sha256")
			continue
		case t.Value != nil:
			r.secret(at, namedSecret{"value", t.Value})
		case !hashed, hash == sha256.Sum256(nil): // the text may be the token itself, and is not shown
			r.refuse(child(at, "sha256"), "is not the SHA-256 of a token", `write the 64 hexadecimal digits of: printf %s "$TOKEN" | sha256sum`)
			continue
		}
		if other, taken := seen[t.ID()]; taken {
			r.refuse(at, "is the same token as "+other, "give each caller tokens of its own")
		}
		seen[t.ID()] = at
	}
}

func (r *report) allowedProviders(path string, names []string, doc *Document) {
	for i, name := range names {
		if _, exists := doc.Providers[name]; exists {
			continue
		}
		remedy := "correct the name"
		if len(r.problems) < maxSuggested {
			remedy = "use one of: " + strings.Join(doc.providerNames(), ", ")
			if meant := Nearest(name, doc.providerNames()); meant != "" {
				remedy = "did you mean " + meant + "?"
			}
		}
		r.refuse(item(path, i), "there is no provider of this name", remedy)
	}
}

// tokenProblems tells of the tokens that cannot be read here, or that two callers have.
func (d *Document) tokenProblems(lookup func(string) (string, bool), files *secretfile.Watcher) (warnings, refused []Problem) {
	owners := map[[sha256.Size]byte]string{}
	for _, name := range sortedKeys(d.Callers) {
		for i, t := range d.Callers[name].Tokens {
			path := item(child(child("callers", name), "tokens"), i)
			hash, _ := t.Hash()
			if t.Value != nil {
				path = child(path, namedSecret{"value", t.Value}.field())
				value, p := t.Value.resolve(lookup, files)
				if p != nil {
					p.Path = path
					warnings = append(warnings, *p)
					continue
				}
				hash = sha256.Sum256([]byte(value))
				if len(value) < MinSecret {
					refused = append(refused, shortSecret(path))
				}
			}
			if other, taken := owners[hash]; taken && other != name {
				warnings = append(warnings, Problem{Path: path, Message: "caller " + other + " has the same token, so it is refused", Remedy: "give each caller tokens of its own"})
			}
			owners[hash] = name
		}
	}
	return warnings, refused
}
