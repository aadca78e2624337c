package apply

import (
	"cmp"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strings"

	"apiproxy.internal/shared/config"
)

type container struct {
	id        string
	variables map[string]string
}

func (c container) lookup(name string) (string, bool) {
	value, found := c.variables[name]
	return value, found
}

func (c container) has(name string) bool { return c.variables[name] != "" }

// containers reads one or more lines, each with an id and the JSON list of its variables.
func (in input) containers(section string) (all []container, err error) {
	for line := range strings.SplitSeq(in[section], "\n") {
		id, text, _ := strings.Cut(line, " ")
		var list []string
		if json.Unmarshal([]byte(text), &list) != nil {
			return nil, errors.New("cannot read the variables of " + section)
		}
		c := container{id: id, variables: map[string]string{}}
		for _, variable := range list {
			name, value, _ := strings.Cut(variable, "=")
			c.variables[name] = value
		}
		all = append(all, c)
	}
	return all, nil
}

func (in input) document(section string) (*config.Document, error) {
	if in[section] == "" {
		return nil, errors.New("the controller has not returned its configuration")
	}
	doc, _, err := config.ParsePublished([]byte(in[section]))
	return doc, err
}

// key is a credential in a provider's requests.
type key struct {
	name        string // as in the status: PROVIDER/ACCOUNT/KEY, or PROVIDER if it has no account
	provider    string
	variables   []string // empty for a key in a file
	destination destination
}

type destination struct{ upstream, scheme, header, param, template string }

func keysOf(doc *config.Document) (all []key) {
	for _, provider := range slices.Sorted(maps.Keys(doc.Providers)) {
		p, accounts := doc.Providers[provider], doc.ProviderAccounts(provider)
		add := func(name, upstream string, a config.Auth) {
			all = append(all, key{name, provider, variablesOf(a.Username, a.Password, a.Value), destination{upstream, a.Type, a.Header, a.Param, a.Template}})
		}
		if len(accounts) == 0 {
			add(provider, p.Upstream, p.Auth)
		}
		for _, account := range accounts {
			for _, k := range account.Keys {
				add(provider+"/"+account.Label+"/"+k.Name, cmp.Or(account.Upstream, p.Upstream), k.Auth)
			}
		}
	}
	return all
}

func variablesOf(secrets ...*config.SecretRef) (names []string) {
	for _, s := range secrets {
		if s != nil && s.Env != "" {
			names = append(names, s.Env)
		}
	}
	return names
}

// sameSource ignores the key's name, which changes when a provider gets a plan.
func (k key) sameSource(other key) bool {
	return k.provider == other.provider && slices.Equal(k.variables, other.variables)
}

func (k key) sentAlike(other key) bool {
	return k.sameSource(other) && k.destination == other.destination
}

// isSetIn reports whether the key comes from variables, and the container has them all.
func (k key) isSetIn(c container) bool {
	return len(k.variables) > 0 && !slices.ContainsFunc(k.variables, func(name string) bool { return !c.has(name) })
}

func (k key) changedVariables(old, next container) []string {
	return slices.DeleteFunc(slices.Clone(k.variables), func(name string) bool { return old.variables[name] == next.variables[name] })
}
