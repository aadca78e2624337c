package config

import (
	"net/url"
	"slices"
	"strings"
)

// apiRoots has, by host, how all paths of an API begin that leaves its version to the caller. The
// usual one is first.
var apiRoots = map[string][]string{
	"api.anthropic.com":                 {"/v1/"},
	"api.coingecko.com":                 {"/api/v3/"},
	"pro-api.coingecko.com":             {"/api/v3/", "/v1"}, // The second is its WebSocket.
	"pro-api.coinmarketcap.com":         {"/v1/", "/v"},
	"generativelanguage.googleapis.com": {"/v1beta/", "/v1", "/upload/", "/download/", "/ws/"},
	"api.stripe.com":                    {"/v1/", "/v2/"},
	"api.zerion.io":                     {"/v1/"},
}

var regexpSyntax = lazyRegexp(`/\.[*+]$|\$$|\(.*\|.*\)|[,|] ?/|\[.+\][*+]|\\[dw]`)

// rootsOf finds the apiRoots of a provider. Behind a gateway, its preset says which API it is.
func rootsOf(doc *Document, provider string) []string {
	upstream, err := url.Parse(doc.Providers[provider].Upstream)
	if err != nil || strings.Trim(upstream.Path, "/") != "" {
		return nil
	}
	preset := catalog().presets[doc.PresetOf(provider)]
	if apiRoots[upstream.Host] != nil || preset == nil {
		return apiRoots[upstream.Host]
	}
	return apiRoots[strings.TrimPrefix(bindPreset(preset).Upstream, "https://")]
}

// rulePath warns of the path of a caller's rule if no request to the provider has it.
func (r *report) rulePath(at, pattern string, p *Provider, roots []string) {
	start, _, isOpen := strings.Cut(strings.ToLower(pattern)+"/", "*")
	isRooted := slices.ContainsFunc(roots, func(root string) bool {
		return strings.HasPrefix(start, root) || (isOpen && strings.HasPrefix(root, start))
	})
	switch base := repeatedBase(pattern, p); {
	case base != "" && (!isRooted || start == ""):
		r.warn(at, "begins with "+base+", which belongs to the provider's prefix or upstream", "write only what follows it")
	case strings.Contains(pattern+"/", "/../") || strings.Contains(pattern+"/", "/./"):
		r.warn(at, "never matches: a request with a dot segment gets 400", "write the path without . and ..")
	case regexpSyntax().MatchString(pattern):
		r.warn(at, "looks like a regular expression or a list, but is matched literally", "write one path in each rule, with * for any text")
	case roots != nil && !isRooted && strings.HasPrefix(pattern, "/"):
		r.warn(at, "never matches: the paths of this API begin with a version, such as "+roots[0], "write all that follows the provider's prefix, from "+roots[0]+" on")
	}
}

// repeatedBase is the provider's prefix, or the end of its upstream's path, if a pattern begins with it.
func repeatedBase(pattern string, p *Provider) string {
	bases := []string{p.Prefix}
	upstream, err := url.Parse(p.Upstream)
	if err == nil {
		path := strings.TrimSuffix(upstream.Path, "/")
		bases = append(bases, path+"/", path[max(strings.LastIndexByte(path, '/'), 0):]+"/")
	}
	for _, base := range bases {
		if len(base) > 1 && strings.HasPrefix(strings.Trim(pattern, "*")+"/", base) {
			return base
		}
	}
	return ""
}
