package config

import (
	"reflect"
	"slices"
	"strings"
	"unicode"
)

// A URL that is pasted from a provider's dashboard often contains the key. The configuration is stored and
// printed, so a change must not add such a URL.

// providerURL is a URL to which a provider's requests or probes go.
type providerURL struct{ provider, path, text string }

func (d *Document) urls() (all []providerURL) {
	for _, name := range d.providerNames() {
		p, path := d.Providers[name], child("providers", name)
		all = append(all, providerURL{name, child(path, "upstream"), p.Upstream})
		if p.WebSocket != nil {
			all = append(all, providerURL{name, child(child(path, "websocket"), "upstream"), p.WebSocket.Upstream})
		}
		for _, label := range sortedKeys(p.Accounts) {
			a, at := p.Accounts[label], child(child(path, "accounts"), label)
			if shared := d.Accounts[a.Use]; shared != nil {
				a, at = shared, child("accounts", a.Use)
			}
			all = append(all, providerURL{name, child(at, "upstream"), a.Upstream})
			if a.Usage != nil {
				all = append(all, providerURL{name, child(child(at, "usage"), "url"), a.Usage.URL})
			}
		}
	}
	return all
}

// keyLikeParts returns the parts of the path or query that look like a key. It ignores the host, which
// may be random without being secret, and long names, which have few capitals and no digit except that of a version.
func keyLikeParts(url string) []string {
	_, afterScheme, _ := strings.Cut(url, "://")
	_, afterHost, _ := strings.Cut(afterScheme, "/")
	parts := strings.FieldsFunc(afterHost, func(c rune) bool { return strings.ContainsRune("/?&=:.", c) })
	return slices.DeleteFunc(parts, func(part string) bool {
		capitals := len(part) - len(strings.Join(strings.FieldsFunc(part, unicode.IsUpper), ""))
		isName := !strings.ContainsAny(part[:len(part)-1], "0123456789") && 3*capitals < len(part)
		return isName || !LooksLikeKey(part)
	})
}

// URLHasKey reports whether a part of the path or query looks like a key.
func URLHasKey(url string) bool { return len(keyLikeParts(url)) > 0 }

// KeysInURLs refuses, as Problems, a change that puts something like a key into a URL. What before has in
// any URL may stay and move. before is nil at a first start.
func KeysInURLs(before, after *Document) error {
	if problems := keysInURLs(before, after); problems != nil {
		return problems
	}
	return nil
}

func keysInURLs(before, after *Document) (problems Problems) {
	stored := map[string]bool{}
	if before != nil {
		for _, u := range before.urls() {
			for _, part := range keyLikeParts(u.text) {
				stored[part] = true
			}
		}
	}
	for _, u := range after.urls() {
		if !after.keylessURLs[u.provider] && slices.ContainsFunc(keyLikeParts(u.text), func(part string) bool { return !stored[part] }) {
			problems = append(problems, Problem{
				Path: u.path, Message: "the URL seems to contain a key, which everyone who reads the configuration would see",
				Remedy: `end upstream before the key, and write auth: {type: path, template: "/{key}", value_env: NAME}, with the key in the variable NAME; ` +
					"if that part is no secret, such as an account id, add url_has_no_key: true to the provider " + u.provider,
			})
		}
	}
	return problems
}

// withKeylessURLs adds url_has_no_key to a tree of d wherever a first start would refuse a URL.
func (d *Document) withKeylessURLs(tree *node) *node {
	for _, u := range d.urls() {
		if URLHasKey(u.text) {
			tree = tree.withAt(&node{kind: kindBool, text: "true"}, "providers", u.provider, "url_has_no_key")
		}
	}
	return tree
}

// noteKeylessURLs reads url_has_no_key, which is input only, from the providers as they are written.
func (r *report) noteKeylessURLs(written *node, doc *Document) {
	for _, f := range fieldsOf(written) {
		var isStated bool
		if n := f.value.get("url_has_no_key"); n != nil {
			binder{r}.value(child(child("providers", f.key), "url_has_no_key"), n, reflect.ValueOf(&isStated).Elem(), "")
		}
		if !isStated {
			continue
		}
		if doc.keylessURLs == nil {
			doc.keylessURLs = map[string]bool{}
		}
		doc.keylessURLs[f.key] = true
	}
}

// warnOfKeysInURLs is for those who read a file without knowing what is stored: a check, and a standalone node.
func (r *report) warnOfKeysInURLs(doc *Document) {
	for _, p := range keysInURLs(nil, doc) {
		r.warn(p.Path, p.Message, p.Remedy)
	}
}
