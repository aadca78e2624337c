package commands

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"apiproxy.internal/controlplane/client"
	"apiproxy.internal/shared/config"
)

func (a *app) addKey() *cobra.Command {
	p := publishing{addsKey: true}
	var name string
	var place config.SecretRef
	cmd := &cobra.Command{
		Use: "add ACCOUNT (--env VARIABLE | --file FILE)", Short: "Add an API key to an account, keeping the existing keys", Args: words(1, 1),
		Long:    accountWords + "\nThe nodes read the key from the variable or the file. Never pass the key itself as an argument.",
		Example: "  apiproxy keys add coingecko --name new --file /run/secrets/coingecko --wait",
		RunE: func(cmd *cobra.Command, args []string) error {
			if (place.Env == "") == (place.File == "") {
				return misuse("specify the key's source with either --env VARIABLE or --file FILE")
			}
			if config.LooksLikeKey(place.Env + place.File) {
				return misplacedKey()
			}
			return a.withConfig(cmd.Context(), func(c *client.Client, doc *config.Document, revision uint64) error {
				patch, err := keyPatch(doc, accountOf(args[0]), config.Key{Name: name, Value: &place})
				if err != nil {
					return err
				}
				return a.patch(cmd.Context(), c, p, revision, patch)
			})
		},
	}
	cmd.Flags().StringVar(&name, "name", "", "`NAME` of the key; default: the next number")
	cmd.Flags().StringVar(&place.Env, "env", "", "environment `VARIABLE` on the nodes that holds the key")
	cmd.Flags().StringVar(&place.File, "file", "", "`FILE` on the nodes that holds the key")
	p.flags(a, cmd)
	return cmd
}

// keyIn is the key that an auth names itself.
func keyIn(auth config.Auth) config.Key {
	return config.Key{Username: auth.Username, Password: auth.Password, Value: auth.Value}
}

// keyPatch adds a key to an account. A key that was in auth moves into the list, as the key 1.
func keyPatch(doc *config.Document, h client.Holder, key config.Key) (object, error) {
	if _, isProvider := doc.Providers[h.Provider]; !isProvider {
		return nil, checkProvider(doc, h.Provider)
	}
	p := doc.Providers[h.Provider]
	accounts := p.Accounts
	if accounts == nil && p.Plan == "" {
		return nil, fmt.Errorf("%s has no plan, so it supports only one key; replace the key with apiproxy providers set %[1]s auth.value_env=VARIABLE, or assign a plan", h.Provider)
	}
	if accounts == nil {
		accounts = map[string]*config.Account{config.DefaultAccount: {Auth: &p.Auth}}
	}
	account := accounts[h.Account]
	if account == nil {
		hint := didYouMean(h.Account, slices.Sorted(maps.Keys(accounts)))
		return nil, fmt.Errorf("%s has no account %q%s", h.Provider, h.Account, cmp.Or(hint, "; see apiproxy accounts"))
	}
	fields := object{}
	provider := object{"accounts": object{h.Account: fields}}
	patch := object{"providers": object{h.Provider: provider}}
	if account.Use != "" {
		patch = object{"accounts": object{account.Use: fields}}
		account = doc.Accounts[account.Use]
	}
	keys := slices.Clone(account.Keys)
	if len(keys) == 0 && account.Auth != nil && keyIn(*account.Auth) != (config.Key{}) {
		first := keyIn(*account.Auth)
		holder := fields
		if p.Accounts == nil {
			holder = provider
		}
		holder["auth"] = removing(asObject(first))
		first.Name = "1"
		keys = append(keys, first)
	}
	isTaken := func(name string) bool {
		return slices.ContainsFunc(keys, func(k config.Key) bool { return k.Name == name })
	}
	if isTaken(key.Name) {
		return nil, fmt.Errorf("the account already has a key %q; choose another --name", key.Name)
	}
	for _, other := range keys {
		if other.Password != nil {
			return nil, fmt.Errorf("the keys of %s consist of a user name and a password; configure them with apiproxy providers set", h.Provider)
		}
		if place := cmp.Or(other.Value, other.Username); place != nil && *place == *key.Value {
			return nil, fmt.Errorf("the account already has this key, as %q", other.Name)
		}
	}
	for n := len(keys) + 1; key.Name == "" || isTaken(key.Name); n++ {
		key.Name = strconv.Itoa(n)
	}
	fields["keys"] = append(keys, key)
	return patch, nil
}

// moveKeys completes a patch that gives a provider its first accounts. The key in auth would be
// unused from then on, so it moves into the account default, unless the patch places it itself.
func moveKeys(doc *config.Document, patch object) object {
	providers, _ := patch["providers"].(object)
	for name, value := range providers {
		p := doc.Providers[name]
		key := keyIn(p.Auth)
		fields := levelOf(value)
		accounts := levelOf(fields["accounts"])
		if p.Accounts != nil || key == (config.Key{}) || len(accounts) == 0 {
			continue
		}
		auth, places := levelOf(fields["auth"]), asObject(key)
		_, hasAuth := fields["auth"]
		isChanged, isPlaced := auth["type"] != nil || (hasAuth && len(auth) == 0), false
		for field, place := range places {
			_, given := auth[field]
			isChanged = isChanged || given
			isPlaced = isPlaced || bytes.Contains(encode(accounts), encode(place))
		}
		first, isNamed := levelOf(accounts[config.DefaultAccount]), accounts[config.DefaultAccount] != nil
		hasKey := first["keys"] != nil || first["auth"] != nil || first["use"] != nil
		needsKey := !hasKey && (isNamed || !isPlaced)
		if isChanged || (needsKey && !isNamed && p.Plan == "") {
			continue
		}
		if needsKey {
			first["keys"] = []config.Key{key}
			accounts[config.DefaultAccount] = first
		}
		fields["accounts"], fields["auth"] = accounts, overridden(removing(places), auth)
		providers[name] = fields
	}
	return patch
}

// levelOf is a value of a patch as a level; it is empty if the value is no object.
func levelOf(value any) object {
	level := asObject(value)
	if level == nil {
		return object{}
	}
	return level
}
