package keybinding

import (
	"cmp"
	"maps"
	"slices"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/security/egress"
)

// transfer is the unit of permission: a secret and a destination. A CA file counts as a secret,
// because it decides who the destination is.
type transfer struct {
	secret config.SecretRef
	to     origin
}

// use is a transfer that a setting causes.
type use struct {
	transfer
	path string
	// disables is the secret of the setting that must stay unused if the transfer is not permitted.
	// The zero value disables the whole setting.
	disables config.SecretRef
}

// tracingVariables hold the headers for the trace collector. The first that is set applies.
var tracingVariables = []string{"OTEL_EXPORTER_OTLP_TRACES_HEADERS", "OTEL_EXPORTER_OTLP_HEADERS"}

// nodeUses lists every way in which a node reads or sends a secret under doc. Nodes follow no
// redirects and no links, so the document names all destinations.
func (p *Policy) nodeUses(doc *config.Document) []use {
	proxy := p.proxyOf(doc.Proxy.EgressProxy)
	uses := proxy.credentialUses()
	for _, name := range slices.Sorted(maps.Keys(doc.Providers)) {
		uses = append(uses, providerUses(doc, name, proxy)...)
	}
	for _, name := range slices.Sorted(maps.Keys(doc.Callers)) {
		for _, token := range doc.Callers[name].Tokens {
			if token.Value != nil {
				uses = append(uses, use{transfer{*token.Value, nowhere}, "callers." + name, *token.Value})
			}
		}
	}
	return append(uses, p.tracingUses(doc.Tracing, proxy)...)
}

func (p *Policy) tracingUses(tracing *config.Tracing, proxy *egressProxy) (uses []use) {
	i := slices.IndexFunc(tracingVariables, func(name string) bool {
		value, _ := p.lookup(name)
		return value != ""
	})
	if tracing == nil || i < 0 {
		return nil
	}
	for _, reader := range proxy.readers(originOf(tracing.Endpoint)) {
		uses = append(uses, use{transfer: transfer{config.SecretRef{Env: tracingVariables[i]}, reader}, path: "tracing"})
	}
	return uses
}

// webhookUses needs no permission for the webhook's own host, which is a part of the secret.
func (p *Policy) webhookUses(hook config.Webhook, setting *config.EgressProxy, isPlainHTTP bool) []use {
	proxy := p.proxyOf(setting)
	reader := nowhere
	if proxy != nil && isPlainHTTP {
		reader = proxy.origin
	}
	return append(proxy.credentialUses(), use{transfer: transfer{*hook.URL, reader}, path: "notify"})
}

// request is a credential and the URL that it is sent to.
type request struct {
	auth config.Auth
	url  string
}

// providerRequests lists the ordinary requests, the WebSocket handshakes and the usage probes.
func providerRequests(doc *config.Document, name string) (all []request) {
	provider := doc.Providers[name]
	accounts := doc.ProviderAccounts(name)
	if accounts == nil {
		accounts = []config.ResolvedAccount{{Keys: []config.AccountKey{{Auth: provider.Auth}}}}
	}
	for _, account := range accounts {
		for _, key := range account.Keys {
			all = append(all, request{key.Auth, cmp.Or(account.Upstream, provider.Upstream)})
			if socket := provider.WebSocket; socket != nil && account.Upstream == "" {
				all = append(all, request{socket.AuthFor(key.Auth), cmp.Or(socket.Upstream, provider.Upstream)})
			}
			if usage := account.Usage; usage != nil {
				all = append(all, request{*cmp.Or(usage.Auth, &key.Auth), usage.URL})
			}
		}
	}
	return all
}

func providerUses(doc *config.Document, name string, proxy *egressProxy) (uses []use) {
	path := "providers." + name
	files := cmp.Or(doc.Providers[name].TLS, &config.UpstreamTLS{})
	for _, r := range providerRequests(doc, name) {
		to := originOf(r.url)
		secrets := present(r.auth.Username, r.auth.Password, r.auth.Value)
		for _, secret := range secrets {
			for _, reader := range proxy.readers(to) {
				uses = append(uses, use{transfer{secret, reader}, path, secret})
			}
		}
		if to.scheme == "http" {
			continue
		}
		if files.KeyFile != "" {
			uses = append(uses, use{transfer: transfer{config.SecretRef{File: files.KeyFile}, to}, path: path})
		}
		if files.CAFile != "" && (len(secrets) > 0 || files.KeyFile != "") {
			uses = append(uses, use{transfer: transfer{config.SecretRef{File: files.CAFile}, to}, path: path})
		}
	}
	return uses
}

func present(refs ...*config.SecretRef) (all []config.SecretRef) {
	for _, ref := range refs {
		if ref != nil {
			all = append(all, *ref)
		}
	}
	return all
}

// egressProxy is proxy.egress_proxy on this machine. Nil means that there is none.
type egressProxy struct {
	egress.Proxy
	origin      origin
	credentials []config.SecretRef
}

func (p *Policy) proxyOf(setting *config.EgressProxy) *egressProxy {
	if setting == nil {
		return nil
	}
	anonymous := *setting
	anonymous.Username, anonymous.Password = nil, nil
	proxy, err := egress.Resolve(&anonymous, p.lookup)
	if err != nil || proxy.Addr == "" {
		return nil // No connection goes through it.
	}
	return &egressProxy{proxy, originOf("http://" + proxy.Addr), present(setting.Username, setting.Password)}
}

func (e *egressProxy) credentialUses() (uses []use) {
	if e == nil {
		return nil
	}
	for _, secret := range e.credentials {
		uses = append(uses, use{transfer: transfer{secret, e.origin}, path: "proxy.egress_proxy"})
	}
	return uses
}

// readers returns who can read a request: its destination and, without TLS, the proxy before it.
func (e *egressProxy) readers(to origin) origins {
	if e == nil || to.scheme == "https" || e.Bypasses(to.scheme, to.address()) {
		return origins{to}
	}
	return origins{to, e.origin}
}
