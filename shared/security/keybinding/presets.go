package keybinding

import (
	"strings"
	"sync"

	"apiproxy.internal/shared/config"
)

// otherNetworks are the hosts of the networks that the presets do not name. QuickNode has no entry,
// because every customer has a host in its domain.
var otherNetworks = map[string]string{
	"ALCHEMY_API_KEY": "*.g.alchemy.com *.streaming.alchemy.com",
	"HELIUS_API_KEY":  "devnet.helius-rpc.com",
	"INFURA_API_KEY":  "*.infura.io",
}

// placeholderHost begins the upstream of a preset whose users each have their own.
const placeholderHost = "your-endpoint."

// catalogHosts are the origins of the presets, by the variable of their key.
var catalogHosts = sync.OnceValue(func() map[string]origins {
	all := map[string]origins{}
	for variable, hosts := range otherNetworks {
		all[variable] = parseOrigins(hosts)
	}
	for _, preset := range config.Catalog() {
		doc, _, err := config.Parse([]byte("providers: {p: {preset: " + preset + "}}"))
		if err != nil {
			continue // A test checks every preset.
		}
		for _, u := range providerUses(doc, "p", nil) {
			if !strings.HasPrefix(u.to.host, placeholderHost) {
				all[u.secret.Env] = append(all[u.secret.Env], u.to)
			}
		}
	}
	return all
})

// presetHosts returns the origins of a preset's variable, which may have a suffix such as _2.
func presetHosts(variable string) origins {
	for name, hosts := range catalogHosts() {
		if variable == name || strings.HasPrefix(variable, name+"_") {
			return hosts
		}
	}
	return nil
}
