package config

import (
	"slices"
	"strings"
)

// accountForKey names the account that takes the key of a provider's auth: the only one, or else
// the default one, if it has no key of its own. It is empty if there is none.
func accountForKey(provider *node) string {
	accounts := fieldsOf(provider.get("accounts"))
	name := DefaultAccount
	if len(accounts) == 1 {
		name = accounts[0].key
	}
	account := provider.at("accounts", name)
	if !isObject(account) || slices.ContainsFunc([]string{"keys", "auth", "use"}, account.has) {
		return ""
	}
	return name
}

// withKeyInAccount moves the key of a provider's auth to the account that takes it.
func withKeyInAccount(provider *node) *node {
	name, auth := accountForKey(provider), provider.get("auth")
	if name == "" || auth == nil {
		return provider
	}
	key := &node{kind: kindObject, line: auth.line}
	for _, f := range auth.fields {
		isSecret := strings.HasSuffix(f.key, "_env") || strings.HasSuffix(f.key, "_file")
		if isSecret && f.value.kind != kindNull {
			key.fields = append(key.fields, f)
			auth = auth.without(f.key)
		}
	}
	if key.fields == nil {
		return provider
	}
	keys := &node{kind: kindList, line: key.line, items: []*node{key}}
	return provider.with("auth", auth).withAt(keys, "accounts", name, "keys")
}
